"""`tune` on the logs of real clusters whose faults are known. See validation/known_faults."""

import json
import re
from collections import Counter
from functools import cache
from itertools import combinations, product

import pytest

import raftfast
from raftfast.tuning.clusters.cluster_files import read_cluster
from tests.support.command import raftfast as command
from tests.support.examples import some
from validation.known_faults.judge import VIEWS, is_harmful, judged, paired
from validation.known_faults.recording import (
    MEMBERS,
    RECORDINGS,
    STAMP,
    WON,
    Change,
    Recording,
    shifted,
)

NAMES = sorted(path.name for path in RECORDINGS.iterdir())
MIXED = ["etcd34-mixed-1", "etcd35-prevote-mixed-1", "nomad-mixed-1", "consul-once-1"]


@cache
def recorded(name):
    return Recording(RECORDINGS / name)


def logs(folder, name, layout="month"):
    recording = recorded(name)
    return [*recording.write(folder, recording.layouts()[layout]).values()]


def verdicts(name, files, layout="month", view=MEMBERS):
    recording = recorded(name)
    return Counter(x.verdict for x in judged(recording, recording.layouts()[layout], view, files))


def report(*files):
    done = command("tune", *map(str, files))
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_no_cause_and_no_count_is_wrong(tmp_path, name):
    for layout, view in some(product(recorded(name).layouts(), VIEWS), 5, name):
        files = logs(tmp_path, name, layout)
        found = verdicts(name, [files[member - 1] for member in view], layout, view)
        assert found.keys() <= {"right", "unknown", "unseen"}, (layout, view)


@pytest.mark.slow
@pytest.mark.parametrize(("family", "share"), [("etcd", 0.85), ("hashicorp/raft", 0.5)])
def test_all_logs_of_a_month_name_most_causes(tmp_path, family, share):
    names = [name for name in NAMES if recorded(name).family == family]
    found = sum((verdicts(name, logs(tmp_path, name)) for name in names), Counter())
    assert found.keys() <= {"right", "unknown", "unseen"}
    assert found["right"] >= share * found.total() > 0


@pytest.mark.slow
@pytest.mark.parametrize("name", some(NAMES, 8))
@pytest.mark.usefixtures("rough_rates")
def test_needless_elections_never_lead_to_a_shorter_timeout(tmp_path, name):
    files, leader = logs(tmp_path, name), recorded(name).episodes[1]["leader"]
    assert not is_harmful(recorded(name), files)
    assert not is_harmful(recorded(name), [files[leader - 1]])


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.usefixtures("rough_rates")
def test_the_log_of_a_server_that_never_led_gives_no_all_clear(tmp_path, name):
    for file in logs(tmp_path, name):
        if not WON.search(file.read_text("utf-8")):
            advice = raftfast.tune(file)
            assert not advice.reached and not advice.has_rates
            assert "meets the limit" not in " ".join(str(advice).split())


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in NAMES if not name.startswith("etcd")])
@pytest.mark.parametrize("layout", ["month", "burst"])
def test_no_set_of_logs_shows_more_changes_than_were_won(tmp_path, name, layout):
    """The judge pairs changes by their time, so it does not see the changes without a time."""
    files = logs(tmp_path, name, layout)
    wins = sum(len(WON.findall(file.read_text("utf-8"))) for file in files)
    for count in (1, 2, 3):
        for subset in combinations(files, count):
            assert sum(read_cluster(subset).changes.values()) < wins  # The first is no change.


def rotated(texts):
    members = [text.splitlines(keepends=True) for text in texts]
    return ["".join(x[at : at + 150]) for x in members for at in range(0, len(x), 150)]


def in_one_file(texts):
    lines = [f"m{i}  | {x}\n" for i, text in enumerate(texts) for x in text.splitlines()]
    dated = filter(STAMP.search, lines)
    return ["".join(sorted(dated, key=lambda x: STAMP.search(x).group(1, 3, 4, 6, 7, 8)))]


def in_json(texts):
    """Rewrite the text logs of Nomad and Consul. In JSON, a server does not name its address."""

    def entry(line):
        message, *fields = re.split(r":? ([\w-]+)=", line[4])
        values = ({} if "Node at" in x else x.strip('"') for x in fields[1::2])
        head = {"@level": line[2].lower(), "@message": message, "@module": line[3]}
        return json.dumps(
            head | {"@timestamp": line[1]} | dict(zip(fields[::2], values, strict=True))
        )

    return [re.sub(r"(?m)^ +(\S+) \[(\w+)\] +([\w.]+): (.*)", entry, text) for text in texts]


FORMS = {
    "rotated": rotated,
    "in one file": in_one_file,
    "in JSON": in_json,
    "appended in JSON": lambda texts: ["".join(in_json(texts))],
    "each file twice": lambda texts: texts * 2,
    "latest line first": lambda texts: ["\n".join(x.splitlines()[::-1]) for x in texts],
    "one clock ahead": lambda texts: [shifted(texts[0], 45), *texts[1:]],
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "form"), [(name, form) for form in FORMS for name in some(MIXED, 2, form)]
)
def test_other_forms_of_the_logs_give_no_wrong_cause(tmp_path, name, form):
    texts = [path.read_text("utf-8") for path in logs(tmp_path / "plain", name)]
    files = []
    for number, text in enumerate(FORMS[form](texts)):
        files.append(tmp_path / f"{number}.log")
        files[-1].write_text(text, "utf-8")
    found = verdicts(name, files)
    assert found.keys() <= {"right", "unknown"} and found["right"] > found["unknown"]


@pytest.mark.sampled
@pytest.mark.parametrize("name", ["consul-pauses-1", "nomad-mixed-1"])
def test_interleaved_logs_without_host_names_give_no_wrong_cause(tmp_path, name):
    (text,) = in_one_file([path.read_text("utf-8") for path in logs(tmp_path, name)])
    (tmp_path / "all").write_text(re.sub(r"(?m)^m\d  \| ", "", text), "utf-8")
    assert verdicts(name, [tmp_path / "all"]).keys() <= {"right", "unknown"}


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_rebooting_followers_are_not_blamed_on_the_leader(tmp_path):
    text = report(*logs(tmp_path, "etcd34-reboots-1"))
    assert "when a follower returned" in text and "--pre-vote=true" in text
    assert "crash" not in text and "Keep 1000 ms" in text


@pytest.mark.slow
@pytest.mark.parametrize("has_standard_output", [True, False])
def test_only_the_crash_of_a_new_vault_is_an_unplanned_change(tmp_path, has_standard_output):
    files = logs(tmp_path, "vault-seals-5")
    if not has_standard_output:  # The option log_file leaves out these lines.
        for file in files:
            file.write_text(re.sub(r"(?m)^==> .*\n", "", file.read_text("utf-8")), "utf-8")
    data = read_cluster(files)
    assert [x.cause for x in data.elections] == ["first", *["transfer"] * 4, "restart"]
    assert data.leader_errors == data.outages == data.shutdowns == ()


@pytest.mark.parametrize(
    ("name", "layout", "expected"),
    [
        pytest.param("etcd34-mixed-3", "excerpt-4", (10, (), 1), id="a brief leader"),
        pytest.param("consul-once-3", "excerpt-8", (30, ("m3.log",), 0), id="a cut follower"),
    ],
)
def test_an_outage_lasts_until_a_leader_stays(tmp_path, name, layout, expected):
    (outage,) = read_cluster(logs(tmp_path, name, layout)).outages
    assert (round(outage.end_s - outage.start_s), outage.members, outage.brief_leaders) == expected


def test_the_leader_alone_shows_a_rejoin_in_the_next_term(tmp_path):
    leader = recorded("etcd34-rejoins-5").episodes[1]["leader"]
    file = logs(tmp_path, "etcd34-rejoins-5", "excerpt-1")[leader - 1]
    assert [(x.term, x.cause) for x in read_cluster([file]).elections] == [(3, "rejoin")]


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_transfers_of_nomad_are_no_reason_to_upgrade(tmp_path):
    text = report(*logs(tmp_path, "nomad-mixed-1"))
    assert "twice by a transfer" in text and "Upgrade" not in text
    assert "In 4 unexplained changes, the leader may have been paused or cut off" in text


@pytest.mark.sampled
@pytest.mark.parametrize(("name", "winner"), [("etcd35-mixed-1", 2), ("nomad-mixed-1", 3)])
@pytest.mark.usefixtures("rough_rates")
def test_the_report_names_the_member_whose_log_is_missing(tmp_path, name, winner):
    old_leader = recorded(name).truth["ids"].get("1", "127.0.0.1:14000")
    text = report(logs(tmp_path, name, "excerpt-1")[winner - 1])
    assert "once for an unknown reason" in text and f"add the complete log of {old_leader} " in text


@pytest.mark.sampled
@pytest.mark.parametrize("name", MIXED)
def test_a_log_without_raft_lines_is_rejected_only_if_it_is_alone(tmp_path, name):
    files, quiet = logs(tmp_path, name, "excerpt-1"), tmp_path / "quiet.log"
    quiet.write_text(
        "2026-03-01T10:00:00.000Z [INFO]  agent: Synced service: service=redis\n", "utf-8"
    )
    data = read_cluster([quiet, *files])
    assert data.elections == read_cluster(files).elections
    assert f"{quiet} has no Raft lines" in data.notes[0]
    with pytest.raises(raftfast.InputError, match=r"quiet\.log"):
        read_cluster([quiet])


@pytest.mark.parametrize(
    ("named", "expected"),
    [
        pytest.param(["restart"], ["wrong cause"], id="another cause"),
        pytest.param([], ["wrong count"], id="a missed change"),
        pytest.param(["stall", "stall"], ["right", "wrong count"], id="an invented change"),
    ],
)
def test_the_judge_finds_wrong_causes(named, expected):
    found = paired(1, [Change("pause leader", 0, 2)], [Change(x, 0) for x in named], MEMBERS)
    assert [x.verdict for x in found] == expected
