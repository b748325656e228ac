"""The classes of the simulator in one module, as the compiled backend has them."""

from .bin_table import BinTable
from .clock import Clock
from .detector import Detector
from .distributions import Distributions
from .ensemble import Ensemble
from .histogram import HistogramBuilder
from .lanes import Lanes
from .queue import Queue
from .raft import RaftServers
from .rng import Rng
from .safety import Safety
from .strategy import Strategy
from .timeouts import Timeouts

__all__ = [
    "BinTable",
    "Clock",
    "Detector",
    "Distributions",
    "Ensemble",
    "HistogramBuilder",
    "Lanes",
    "Queue",
    "RaftServers",
    "Rng",
    "Safety",
    "Strategy",
    "Timeouts",
]
