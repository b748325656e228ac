"""Registers the marker of the slow tests in this folder."""


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: takes more than about a second")
