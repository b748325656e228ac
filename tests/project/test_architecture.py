"""The packages of raftfast are layers: each imports only itself and the layers below."""

from __future__ import annotations

import ast
import tomllib
from functools import cache
from pathlib import Path

import pytest

import raftfast

ROOT = Path(raftfast.__file__).parent
LAYERS = (
    "core",
    "readers",
    "scenarios",
    "clusters",
    "statistics",
    "histograms",
    "runs",
    "tuning",
    "live",
    "specs",
    "sweeps",
    "comparisons",
    "checks",
    "plots",
    "reports",
    "formats",
    "pages",
    "cli",
)
NO_LAYERS = {"presets", "_compiled"}
ENTRY_POINTS = ("__init__.py", "__main__.py")
"""They import all layers, but only when they are used."""


@cache
def modules(path: Path, *, with_types: bool = True) -> set[str]:
    """The modules of raftfast that a module imports, such as "core.raft", also inside functions.

    with_types: also those imported for annotations alone. The package itself is "".
    """
    folder = path.relative_to(ROOT).parent.parts
    names = set()
    waiting: list[ast.AST] = [*_tree(path).body]
    while waiting:
        node = waiting.pop()
        if isinstance(node, ast.If) and getattr(node.test, "id", "") == "TYPE_CHECKING":
            waiting += node.body if with_types else []
            continue
        waiting += (x for x in ast.iter_child_nodes(node) if not isinstance(x, ast.expr))
        if isinstance(node, ast.Import):
            found = [one.name for one in node.names]
        elif isinstance(node, ast.ImportFrom):
            above = ["raftfast", *folder[: len(folder) - node.level + 1]] if node.level else []
            start = ".".join([*above, *filter(None, [node.module])])
            found = [
                x if _file(x[9:]) else start for x in (f"{start}.{y.name}" for y in node.names)
            ]
        else:
            continue
        names |= {name.partition(".")[2] for name in found if name.split(".")[0] == "raftfast"}
    return names


@cache
def _tree(path: Path) -> ast.Module:
    return ast.parse(path.read_text(encoding="utf-8"))


@cache
def _file(module: str) -> Path | None:
    """The source of a module of raftfast; None for the name of a function, for example."""
    path = ROOT.joinpath(*module.split("."))
    return next(filter(Path.exists, (path.with_suffix(".py"), path / "__init__.py")), None)


def imported(path: Path) -> set[str]:
    """The packages and top-level modules that a module imports from."""
    return {name.partition(".")[0] for name in modules(path)}


def test_every_package_has_a_layer() -> None:
    folders = {path.parent.name for path in ROOT.glob("*/*.py")}
    assert folders - NO_LAYERS == set(LAYERS)


def test_every_package_is_installed() -> None:
    project = tomllib.loads((ROOT.parent / "pyproject.toml").read_text(encoding="utf-8"))
    packages = {f"raftfast.{name}" for name in (*LAYERS, *NO_LAYERS)}
    assert {*project["tool"]["setuptools"]["packages"]} == {"raftfast", *packages}


@pytest.mark.parametrize("layer", LAYERS)
def test_no_layer_imports_a_higher_one(layer: str) -> None:
    above = set(LAYERS[LAYERS.index(layer) + 1 :])
    for path in sorted((ROOT / layer).glob("*.py")):
        assert not above & imported(path), path.name


def test_top_level_modules_import_no_layer() -> None:
    for path in sorted(ROOT.glob("*.py")):
        if path.name not in ENTRY_POINTS:
            assert not set(LAYERS) & imported(path), path.name


def test_no_module_imports_itself_through_others() -> None:
    """Not even when a function of it is called: a circle hides which module needs which."""
    graph = {
        path: {_file(name) for name in modules(path, with_types=False) if name}
        for path in ROOT.glob("**/*.py")
        if path.name != "__main__.py"
    }
    while leaves := [path for path, needs in graph.items() if not needs & graph.keys()]:
        for path in leaves:
            del graph[path]
    assert not graph, sorted(str(path.relative_to(ROOT)) for path in graph)


def test_no_module_imports_the_package() -> None:
    """It imports every layer, and so would whoever uses it."""
    assert [path.name for path in ROOT.glob("*/*.py") if "" in modules(path)] == []


def test_no_module_is_long() -> None:
    """But for the state machine, which is read as a whole."""
    long = [path.name for path in ROOT.glob("**/*.py") if path.read_bytes().count(b"\n") > 600]
    assert long == ["raft.py"]
