name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the instruction gate may have to build the commit that saved its baseline
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: sudo apt-get update && sudo apt-get install -y valgrind
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
        env:
          RAFTFAST_REQUIRE_VALGRIND: "1"

  speed:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      RAFTFAST_REQUIRE_COMPILED: "1"
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install -e '.[test]'
      - run: pytest bench --against HEAD^ # HEAD merges the pull request into its base

  arm:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    env:
      RAFTFAST_REQUIRE_COMPILED: "1"
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install -e '.[test]'
      - run: python .ci/test_wheel.py
      - run: pytest --slow tests/core tests/runs/traces/test_golden.py

  commands:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      RAFTFAST_REQUIRE_COMPILED: "1"
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install .
      - run: python .ci/test_commands.py

  quick-tests:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    env:
      RAFTFAST_REQUIRE_COMPILED: "1"
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install -e ".[test]"
      - run: >
          pytest tests/runs/traces/test_golden.py tests/core/test_pinned_results.py
          tests/sweeps tests/checks tests/readers tests/cli
