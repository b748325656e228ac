"""The table of `raftfast top --frontier`."""

from collections.abc import Collection, Sequence

from raftfast._util.wording import ROUGH_MARK, joined
from raftfast.output.reports.document import CodeText, Item, Table
from raftfast.sweeps.analysis.decision.cells import is_from_stalls, is_time
from raftfast.sweeps.analysis.decision.configurations import is_condition
from raftfast.sweeps.analysis.landmarks import Landmarks
from raftfast.sweeps.analysis.ranking import BestPoints, PointRow
from raftfast.sweeps.storage.point_table import ROUGH
from .configuration_names import ROUGH_CELLS
from .point_cells import column_cells, heading
from .point_tables import common_values, heading_and_notes, with_bounds

_KEYS_BESIDE_POINT = 2  # Beside more keys, the number of the point could split the table.
_WHOLE_MS = 100
_LUCKY = "A frontier favours lucky samples, whereas the recommendation rests on precise figures."


def frontier_sections(ranking: BestPoints, landmarks: Landmarks) -> list[Sequence[Item]]:
    """Return the title, the table and the notes. The ranking must have rows."""
    assert ranking.frontier is not None
    rows: list[PointRow] = []
    group_values = []
    for group, dominated in zip(ranking.groups, landmarks.dominated, strict=True):
        listed = [*group.rows, *dominated]
        rows += sorted(listed, key=lambda row: row[ranking.by], reverse=ranking.largest)
        group_values += [group.values] * len(listed)

    common = common_values(ranking, rows)
    columns = {}
    for key in ranking.per:
        columns[key] = column_cells([values[key] for values in group_values], key=key)
    for key in _configuration_keys(ranking, common):
        columns[key] = column_cells([row[key] for row in rows], key=key)
    key_count = len(columns)
    # The conditions are left out, because the two columns may come from different ones.
    requested = [name for name in ranking.more if ranking.is_named and name != ROUGH]
    for name in (ranking.by, ranking.frontier, *ranking.filtered, *requested):
        columns.setdefault(name, _figures(name, rows))
    columns["point"] = [str(row["point"]) for row in rows]

    marks = [_mark(row, landmarks) for row in rows]
    header = ["", *(heading(CodeText(name)) for name in columns)]
    cells = list(zip(marks, *columns.values(), strict=True))
    point_column = len(columns)
    spare = [point_column] if key_count > _KEYS_BESIDE_POINT else []
    table = Table(header, cells, left=(0,), spare=spare, keys=range(1, key_count + 1))

    title, notes = heading_and_notes(ranking, common)
    has_rough_cells = any(cell.startswith(ROUGH_MARK) for row in cells for cell in row)
    if has_rough_cells:
        notes += [ROUGH_CELLS, _LUCKY] if landmarks.winners else [ROUGH_CELLS]
    if legend := _legend(rows, landmarks):
        notes.insert(0, " ".join(legend))
    return [title, [table], notes]


def _configuration_keys(ranking: BestPoints, common: Collection[str]) -> list[str]:
    keys = [key for key in ranking.settings if key not in common]
    return [key for key in keys if not (ranking.has_configurations and is_condition(key))]


def _figures(column: str, rows: Sequence[PointRow]) -> list[str]:
    values = [row[column] for row in rows]
    if is_from_stalls(column) and is_time(column):  # Their intervals make decimals meaningless.
        values = [value if value is None or value < _WHOLE_MS else round(value) for value in values]
    cells = with_bounds(column, column_cells(values, column), rows)
    if not is_from_stalls(column):
        return cells
    return [
        ROUGH_MARK + cell if row.get(ROUGH) else cell for row, cell in zip(rows, cells, strict=True)
    ]


def _mark(row: PointRow, landmarks: Landmarks) -> str:
    mark = ""
    if row["point"] in landmarks.winners:
        mark = ">"
    elif landmarks.breaks_limit(row):
        mark = "x"
    return f"{mark:1} now" if row["point"] in landmarks.current else mark


def _legend(rows: Sequence[PointRow], landmarks: Landmarks) -> list[str]:
    sentences = []
    if landmarks.winners:
        sentences.append("> marks the recommended configuration.")
    if any(map(landmarks.breaks_limit, rows)):
        limits = joined([limit.text for limit in landmarks.limits])
        sentences.append(f"x marks the rows that do not meet {limits}.")
    dominated = {row["point"] for group in landmarks.dominated for row in group}
    candidates = {"recommended": landmarks.winners, "current": landmarks.current}
    if kinds := [kind for kind, points in candidates.items() if not dominated.isdisjoint(points)]:
        verb = "setting is" if len(kinds) == 1 else "settings are"
        sentences.append(f"The {joined(kinds)} {verb} listed, although not on the frontier.")
    return sentences
