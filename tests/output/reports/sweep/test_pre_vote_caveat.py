"""A sweep that recommends turning pre-vote off states the risk."""

import pytest

from raftfast.output.reports.sweep.recommendation_caveats import Caveats
from raftfast.output.reports.sweep.recommendation_text import RecommendationText
from tests.support.command import raftfast as command
from tests.support.invented_sweeps import recommended, spec_of

RISK = "Without pre-vote, a server that cannot hear the leader"
OFF_WINS = {"protocol.pre_vote": ["off", "on"]}


@pytest.mark.parametrize(
    ("axes", "is_stated"),
    [
        (OFF_WINS, True),
        (OFF_WINS | {"under": ["leader-crash", "rolling-restart"]}, True),
        (OFF_WINS | {"under": ["leader-crash", "deaf"]}, False),
        (OFF_WINS | {"under": ["rejoin", "leader-crash"]}, False),
        (OFF_WINS | {"under": ["partition-heal"]}, False),
        (OFF_WINS | {"network.link": [[], [{"from": 0, "to": 1, "loss": 1}]]}, False),
        ({"protocol.pre_vote": ["on", "off"]}, False),
        ({"timeouts.heartbeat_ms": [30, 50]}, False),
    ],
)
def test_the_risk_is_stated_unless_a_condition_has_a_cut(axes, is_stated):
    recommendation = recommended(spec_of(axes, "paper"))
    assert bool(Caveats(RecommendationText(recommendation)).without_pre_vote()) == is_stated


@pytest.mark.slow
def test_the_text_the_page_and_the_plot_state_the_risk(tmp_path):
    line = "sweep etcd -L pre_vote=on,off -p latency=40 -n 200 -o s.db"
    assert command(*line.split(), cwd=tmp_path).returncode == 0
    line = "top s.db --by p50 --plot p.svg --report r.html"
    text = command(*line.split(), cwd=tmp_path).stdout
    assert "Use pre_vote = off" in text
    assert " ".join(text.split()).count(RISK) == 1
    assert RISK in (tmp_path / "r.html").read_text("utf-8")
    assert "healthy" in (tmp_path / "p.svg").read_text("utf-8")
