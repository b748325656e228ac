"""`raftfast presets`: the systems that a scenario can start from."""

from collections.abc import Mapping

import click

from raftfast._util.wrapping import wrap
from raftfast.cli.options import format_option
from raftfast.cli.output import show
from raftfast.cli.scenario_options import complete_preset
from raftfast.output import formats
from raftfast.output.reports.document import Aside, CodeText, Heading, Item, Lines, Listing, Table
from raftfast.scenarios import preset
from raftfast.scenarios.preset import SHORT_NAMES, VALIDATIONS, About
lazy from raftfast.scenarios.scenario import Scenario
lazy from raftfast.scenarios.systems import round_trips

_HEADINGS = {
    "systems": "Systems",
    "libraries": "Libraries",
    "papers": "Papers and examples",
    None: "Template",
}


@click.command("presets", short_help="List the presets, or show one.")
@click.argument("name", required=False, shell_complete=complete_preset)
@click.option(
    "--all",
    "lists_all",
    is_flag=True,
    help="Also list the presets of older versions. JSON and CSV always include them.",
)
@format_option(*formats.FORMATS)
def command(name: str | None, lists_all: bool) -> None:
    """List the presets, or show the preset NAME with its sources, limitations and TOML text."""
    if name is None:
        presets = {preset_name: preset.describe(preset_name) for preset_name in preset.names()}
        _list(presets, lists_all)
    else:
        _show_preset(preset.full_name(name))


def _show_preset(name: str) -> None:
    toml = preset.text(name)
    about = preset.describe(name)
    scenario = Scenario.preset(name)
    limit = round_trips.stated_limit(name, scenario, scenario.declared_settings)
    # Fields stay in the order in which they were added.
    fields = {
        "name": name,
        "description": about.description,
        "source": about.source,
        "left_out": about.left_out,
        "toml": toml,
        "note": about.note,
        "group": about.group,
        "newer": about.newer,
        "validated": about.validated,
        "round_trip_limit": limit,
    }
    paragraphs = {
        "Source": about.source,
        "Left out": about.left_out,
        "Note": about.note,
        "Validated": about.validated,
        "Round trips": limit,
    }
    for condition, caveat in about.caveats.items():
        paragraphs[f"Note if {condition}"] = caveat
    document: list[Item] = [Heading(name), about.description]
    for title, text in paragraphs.items():
        if text is not None:
            document += [Heading(title, 3), text]
    document.append(Lines(toml.splitlines(), "toml", indent=0))

    # On a terminal, print a valid scenario file, whose first comment contains the other fields.
    lines = toml.splitlines()
    if limit is not None:
        comment = wrap(f"Round trips: {limit}", 100, initial_indent="# ", subsequent_indent="# ")
        lines += ["", *comment]
    terminal: list[Item] = [Lines(lines, "toml", indent=0)]

    json = {**fields, "caveats": about.caveats}
    csv = list(fields), [list(fields.values())]
    formats.use_utf8()  # Scenario files must be in UTF-8.
    show(Listing(lambda medium: terminal if medium.is_terminal else document, json, csv))


def _list(presets: Mapping[str, About], lists_all: bool) -> None:
    shown = {name: about for name, about in presets.items() if lists_all or not about.newer}
    name_width = max(len(name) for name in shown)
    terminal: list[Item] = []
    cells: list[list[str]] = []
    for group, heading in _HEADINGS.items():
        rows = []
        for name, about in shown.items():
            if about.group != group:
                continue
            validated = about.validated or ""
            cells.append([CodeText(name), about.summary, validated])
            validation = VALIDATIONS.get(validated, "")
            rows.append([name.ljust(name_width), validation.ljust(7), about.title])
        terminal += [Heading(heading), Table([], rows, (0, 1, 2), 1, is_prose=True)]
    notes = ["The second column says what a preset was validated against."]
    notes += (f"The name {alias} always means {name}." for alias, name in SHORT_NAMES.items())
    if older := len(presets) - len(shown):
        notes.append(f"To list {older} more presets for older versions, add --all.")
    terminal.append(Aside(" ".join(notes)))
    document: list[Item] = [Table(["preset", "description", "validated"], cells, (0, 1, 2))]
    terminal.append(
        Aside("For details, run: raftfast presets NAME. To simulate: raftfast run NAME")
    )
    entries = [
        {
            "name": name,
            "description": about.summary,
            "group": about.group,
            "newer": about.newer,
            "validated": about.validated,
        }
        for name, about in presets.items()
    ]
    csv = list(entries[0]), [list(entry.values()) for entry in entries]
    json = {"presets": entries}
    show(Listing(lambda medium: terminal if medium.is_terminal else document, json, csv))
