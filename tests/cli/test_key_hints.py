"""The hint for a guessed key or argument works, with and without a preset."""

import re

import pytest

import raftfast as package
from raftfast import InputError, Scenario
from raftfast.scenarios.systems import settings
from tests.support.command import raftfast


def filled(hint):
    hint = hint.replace("high=VALUE", "high=3000")
    return hint.replace("LOW..HIGH", "1500..3000").replace("VALUE", "100")


@pytest.mark.sampled
@pytest.mark.parametrize("preset", ["", "paper", "etcd", "--preset=raft-rs"])
@pytest.mark.parametrize(
    ("guess", "following"),
    [
        ("run --heartbeat-interval 100", "run {}"),
        ("run --ElectionTimeout 1500", "run {}"),
        ("run -p timeout=1500..3000", "run -p {}=1500..3000"),
        ("run -p timeout=[1500,3000]", "run -p {}=[1500,3000]"),
        ("sweep -L timeout=1s..2s,2s..4s", "sweep --dry-run -L {}=1s..2s,2s..4s"),
    ],
)
def test_the_suggested_key_works(guess, following, preset):
    error = raftfast(*f"{guess} {preset}".split()).stderr
    hint = re.search(r"did you mean (.*)\?", error)[1]
    done = raftfast(*f"{following.format(filled(hint))} {preset} -n 2".split())
    assert done.returncode == 0, done.stderr


@pytest.mark.sampled
@pytest.mark.parametrize("name", [name for name in settings.known() if "." not in name])
def test_a_mistyped_setting_is_suggested_only_with_its_preset(name):
    with pytest.raises(InputError, match=rf"did you mean {name}\?"):
        Scenario.preset(settings.known()[name][0], [f"{name}z=20"])
    for guess in (name, f"{name}z", f"settings.{name}z"):
        with pytest.raises(InputError) as error:
            Scenario.from_dict({}, overrides=[f"{guess}=20"])
        hint = re.search(r"\S+=(VALUE|LOW..HIGH)", str(error.value))[0]
        Scenario.from_dict({}, overrides=[filled(hint)])


def test_only_ranges_of_timeouts_lead_to_election():
    with pytest.raises(InputError, match=r"did you mean election\?"):
        package.sweep(vary={"timeout": [(150, 300), (300, 600)]})
    assert "election_ms.low?" in raftfast("sweep", "-P", "timeout=100..200:50").stderr


def test_measure_suggests_no_scenario_key():
    assert "did you mean -p" not in raftfast("measure", "--pre-vote").stderr


@pytest.mark.parametrize("args", [(), ("etcd",)])
def test_the_constructor_names_the_call_that_works(args):
    with pytest.raises(TypeError, match=r"use Scenario\.of") as error:
        Scenario(*args, nodes=7)
    assert eval(str(error.value).partition("use ")[2]).cluster.nodes == 7


@pytest.mark.parametrize("function", [package.compare, package.rank, package.sweep])
def test_stall_lengths_in_a_string_are_rejected(function):
    keys = {} if function is package.rank else {"vary": {"nodes": [3, 5]}}
    with pytest.raises(InputError, match=r"as in stalls=\(1, \(100, 2000\)\)"):
        function("etcd", stalls=(1, "100..2000"), **keys)
