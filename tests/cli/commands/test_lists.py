"""`raftfast presets` and `raftfast strategies` in every format."""

import csv
import io
import json
import tomllib
from pathlib import Path
from typing import Any

import pytest

from raftfast import InputError, Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.strategies import named_strategies, strategy_catalog
from tests.support.command import raftfast

ENTRIES = strategy_catalog.entries()


def _json(*arguments: str) -> Any:
    return json.loads(raftfast(*arguments, "--format", "json").stdout)


def _csv(*arguments: str) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(raftfast(*arguments, "--format", "csv").stdout)))


# presets


def test_presets_lists_each_in_one_line() -> None:
    text = raftfast("presets", "--all").stdout
    *lines, last = text.splitlines()
    assert "raftfast presets NAME" in last
    assert "The name etcd always means etcd-3.5." in " ".join(lines)
    rows = text.partition("The second column")[0].splitlines()
    assert sorted(row.split()[0] for row in rows if row[0].islower()) == preset.names()
    assert max(map(len, lines)) <= 80
    assert not any(row.startswith(" ") for row in rows)
    assert all(preset.describe(name).title != name for name in preset.names())


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_a_preset_is_shown_as_a_valid_file(name: str, tmp_path: Path) -> None:
    path = tmp_path / "shown.toml"
    path.write_text(raftfast("presets", name).stdout, "utf-8")
    assert Scenario.load(path) == Scenario.preset(name)


def test_lists_of_presets_show_first_paragraphs() -> None:
    listed = _json("presets")["presets"]
    assert [entry["name"] for entry in listed] == preset.names()
    for entry in listed:
        whole = preset.describe(entry["name"]).description
        assert whole.split("\n\n")[0] == entry["description"]
    assert any("\n\n" in preset.describe(name).description for name in preset.names())
    assert _csv("presets") == [{key: x or "" for key, x in entry.items()} for entry in listed]


def test_a_preset_is_shown_as_json_csv_and_markdown() -> None:
    shown = _json("presets", "paper")
    assert list(shown)[:6] == ["name", "description", "source", "left_out", "toml", "note"]
    assert shown.pop("caveats") == {}
    assert tomllib.loads(shown["toml"])["name"] == shown["name"] == "paper"
    assert shown["description"].endswith("a leader that crashes.")
    assert shown["source"].startswith("Ongaro and Ousterhout, ")
    assert shown["left_out"].startswith("the measures with which the paper provokes")
    assert _csv("presets", "paper") == [{**shown, "note": "", "newer": "", "round_trip_limit": ""}]
    text = raftfast("presets", "paper", "--format", "md").stdout
    headings = [line for line in text.splitlines() if line.startswith("##")]
    assert headings == ["## paper", "### Source", "### Left out", "### Validated"]


def test_a_preset_without_a_system_has_no_source() -> None:
    shown = _json("presets", "default")
    assert shown["source"] is shown["left_out"] is None
    text = raftfast("presets", "default", "--format", "md").stdout
    assert "###" not in text


@pytest.mark.parametrize("name", [name for name in preset.names() if name != "default"])
def test_every_preset_of_a_system_says_its_source_and_what_it_leaves_out(name: str) -> None:
    about = preset.describe(name)
    assert about.source
    assert about.left_out
    head = preset.text(name).partition("\nname = ")[0].partition("\npreset = ")[0]
    comment = " ".join(line.removeprefix("#") for line in head.splitlines()).split()
    words = about.description.split("\n\n")
    if "Source:" in comment:  # Otherwise it is that of the preset it starts from.
        words += ["Source:", about.source, "Left out:", about.left_out]
    if about.result_note:
        words += ["Note:", about.result_note]
    if about.version_note:
        words += ["Note on old versions:", about.version_note]
    assert all(" ".join(text.split()) in " ".join(comment) for text in words)


def test_a_derived_preset_inherits_the_source_of_its_base() -> None:
    older, newer = preset.describe("consul-1.19"), preset.describe("consul")
    assert (older.source, older.left_out) == (newer.source, newer.left_out)
    assert older.note is None
    assert newer.note is not None and "consul-1.19" in newer.note


def test_an_unknown_preset_has_no_description() -> None:
    with pytest.raises(InputError, match="unknown preset; did you mean paper"):
        preset.describe("papr")


# strategies


def test_strategies_are_listed_by_key_on_request() -> None:
    assert "timeouts.timer" not in raftfast("strategies").stdout
    found, _, costs = raftfast("strategies", "-v").stdout.partition("\nRules that no other rule")
    assert " ".join(costs.split()).endswith("raftfast strategies NAME")
    assert max(map(len, costs.splitlines())) <= 80
    named, first, rest = found.partition("timeouts.timer\n")
    assert all(f"\n  {name} " in named for name in named_strategies.all_strategies())
    lines = (first + rest).splitlines()
    keys = list(dict.fromkeys(entry.key for entry in ENTRIES))
    assert [line for line in lines if not line.startswith(" ")] == keys
    entries = [line for line in lines if line.startswith("  ") and line[2] != " "]
    assert len(entries) == len(ENTRIES)
    assert all("".join(x.what.replace("`", "").split()) in "".join(rest.split()) for x in ENTRIES)
    assert max(map(len, lines)) <= 80


@pytest.mark.parametrize("entry", [ENTRIES[0], ENTRIES[-1]], ids=lambda entry: entry.name)
def test_a_strategy_is_shown_as_a_valid_file(
    entry: strategy_catalog.CatalogEntry, tmp_path: Path
) -> None:
    path = tmp_path / "shown.toml"
    path.write_text(raftfast("strategies", entry.name).stdout, "utf-8")
    assert Scenario.load(path) == Scenario.from_dict(tomllib.loads(entry.toml))
    comment = [line[2:] for line in path.read_text("utf-8").splitlines() if line.startswith("# ")]
    wanted = f"{entry.name}: {entry.what} Who uses it: {entry.who}. When it hurts: {entry.hurts}"
    failover_ms, _ = strategy_catalog.costs()["one data centre"][entry.name]
    cost = f"one data centre: {failover_ms / 1000:.1f} s, 2"
    assert " ".join(comment).startswith(f"{wanted} What it costs: {cost}")


def test_strategies_are_listed_as_json_and_csv() -> None:
    listed = _json("strategies")["strategies"]
    assert listed == [entry._asdict() for entry in ENTRIES]
    shown = _json("strategies", "timeouts.timer")["strategies"]
    assert shown == [entry for entry in listed if entry["key"] == "timeouts.timer"]
    labels = [entry.label for entry in ENTRIES]
    rows = [{**entry, "value": label} for entry, label in zip(listed, labels, strict=True)]
    printed = _csv("strategies")
    assert printed[: len(rows)] == rows
    assert [row["value"] for row in printed[len(rows) :]] == [*named_strategies.all_strategies()]


def test_strategies_are_listed_as_markdown() -> None:
    lines = raftfast("strategies", "--format", "md").stdout.splitlines()
    assert lines.index("") == 2 + len(named_strategies.all_strategies())
    lines = lines[lines.index("") + 1 :]
    end = lines.index("")
    assert end == 2 + len(ENTRIES)
    assert all(line.startswith("| ") and line.count(" | ") == 3 for line in lines[:end])
    assert any(line.startswith("| detector=phi |") for line in lines[end:])
    text = raftfast("strategies", "redraw", "--format", "md").stdout
    blocks = text.split("```toml\n")
    assert len(blocks) == 3
    headings = [line for line in text.splitlines() if line.startswith("#")]
    parts = ["### Who uses it", "### When it hurts", "### What it costs"]
    names = ["## `timeouts.timer=redraw`", "## `protocol.step_down_timer=redraw`"]
    assert headings == [names[0], *parts, names[1], *parts]
