"""The CSV of a benchmark tool is read like any other CSV after a spreadsheet has saved it."""

import csv

import pytest

from raftfast import InputError
from raftfast.comparisons.measurements.election_files import read_files

pytestmark = pytest.mark.usefixtures("in_tmp_path")

GOOGLE = """name,iterations,real_time,cpu_time,time_unit,label,error_occurred,error_message
"BM_a/1,2",100,1.5e+03,1400.25,us,,,
"BM_a/1,2",100,1250.5,1200,us,,,
"BM_a/1,2",,,,,,true,"it broke; badly"
"""
CRITERION = """group,function,value,sample_measured_value,unit,iteration_count
parse,,,3000000.0,ns,2
parse,,,2501000.0,ns,2
"""


def times_ms(text, separator=",", convert=str):
    with open("times.csv", "w", newline="", encoding="utf-8") as file:
        rows = ([name, *map(convert, cells)] for name, *cells in csv.reader(text.splitlines()))
        csv.writer(file, delimiter=separator).writerows(rows)
    (times,) = read_files(["times.csv"], "test")["times.csv"].values()
    return list(times.times_ms)


def as_in_german_excel(cell):
    return cell.replace(".", ",").replace("e+", "E+").replace("true", "TRUE")


@pytest.mark.parametrize("text", [GOOGLE, CRITERION], ids=["google", "criterion"])
@pytest.mark.parametrize("separator", [";", "\t"])
@pytest.mark.parametrize("convert", [str, as_in_german_excel])
def test_other_separators_give_the_same_times(text, separator, convert):
    assert times_ms(text)[:2] == pytest.approx([1.5, 1.2505])
    assert times_ms(text, separator, convert) == times_ms(text)


@pytest.mark.parametrize(
    ("text", "cell", "column"),
    [
        (GOOGLE, "1250.5", "real_time"),
        (GOOGLE, "100", "iterations"),
        (CRITERION, "2501000.0", "sample_measured_value"),
    ],
    ids=["time", "iterations", "criterion"],
)
def test_an_empty_cell_is_named(text, cell, column):
    with pytest.raises(InputError, match=f"has an empty cell in {column}"):
        times_ms(text.replace(cell, "", 1))
