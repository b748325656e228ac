name: Random tests

# The tests of a pull request always try the same few examples. This tries many new ones.
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  random:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      RAFTFAST_REQUIRE_COMPILED: "1"
      RAFTFAST_TEST_FACTOR: "20"
      RAFTFAST_TEST_SEED: ${{ github.run_number }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.12"
      - run: pip install -e '.[test]'
      - run: pytest --slow
      - run: python -m tests.support.shortcuts election 100000 "$RAFTFAST_TEST_SEED"
      - run: python -m tests.support.shortcuts any_cluster 40000 "$RAFTFAST_TEST_SEED"
