"""`-h` fits a screen and suffices for the README, and `--help` has everything."""

import re
import shlex

import click
import pytest

from raftfast.cli import raftfast as group
from tests.support.command import ROOT, raftfast

CONTEXT = click.Context(group)
COMMANDS = group.list_commands(CONTEXT)


def help_of(command, option):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("COLUMNS", "80")
        return raftfast(command, option).stdout


@pytest.mark.follows("For all options, run")
@pytest.mark.parametrize("name", COMMANDS)
def test_the_short_help_fits_a_screen_and_the_long_help_has_every_option(name):
    short, long = help_of(name, "-h"), help_of(name, "--help")
    assert len(short.splitlines()) <= 40
    options = [x for x in group.get_command(CONTEXT, name).params if isinstance(x, click.Option)]
    for option in options:
        assert option.hidden or re.search(rf"^  (-\S+ )*{option.opts[0]}\b", long, re.M)
    if short != long:
        assert 8 <= len(re.findall(r"^  -", short, re.M)) <= 10
        assert len(re.findall(r"^  raftfast ", short.partition("Examples:")[2], re.M)) in (2, 3)
        assert short.endswith(f"raftfast {name} --help\n")
        assert "\nOptions:" not in long


def test_the_short_help_has_the_options_of_the_readme():
    readme = (ROOT / "README.md").read_text(encoding="utf-8").replace("\\\n", "")
    examples = re.findall(r"^(?:\$ )?raftfast (\w+) (.*)", readme, re.M)
    examples = [(name, words) for name, words in examples if name in COMMANDS]
    assert len(examples) >= 5
    for name, words in examples:
        listed = re.findall(r"^  (-\S+)", help_of(name, "-h"), re.M)
        assert {x for x in shlex.split(words) if x.startswith("-")} <= set(listed), name


@pytest.mark.parametrize("name", COMMANDS)
def test_a_description_has_at_most_twelve_lines_and_four_examples(name):
    text = help_of(name, "--help")
    description = re.split(r"^\S.*:$", text.partition("\n\n")[2], flags=re.M)[0]
    assert len(description.strip().splitlines()) <= 12
    assert len(re.findall(r"^ +raftfast ", text.partition("Examples:")[2], re.M)) <= 4
