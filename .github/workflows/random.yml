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
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      RAFTFAST_REQUIRE_COMPILED: "1"
      RAFTFAST_TEST_FACTOR: "20"
      RAFTFAST_TEST_SEED: ${{ github.run_number }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install -e '.[test]'
      - run: pytest --slow
      - run: python -m tests.support.shortcuts election 100000 "$RAFTFAST_TEST_SEED"
      - run: python -m tests.support.shortcuts any_cluster 40000 "$RAFTFAST_TEST_SEED"
      - run: sudo apt-get update && sudo apt-get install -y golang-go golang-etcd-server-dev
      - run: python -m validation.twins etcd --first 2000 --scripts 30
      - run: RAFTFAST_SANITIZE=1 python setup.py -q build_ext --inplace
      # pytest's default capture would swallow the sanitizer's report, and so would its workers.
      - run: >
          LD_PRELOAD="$(gcc -print-file-name=libasan.so) $(gcc -print-file-name=libubsan.so)"
          PYTHONMALLOC=malloc ASAN_OPTIONS=detect_leaks=0 UBSAN_OPTIONS=halt_on_error=1
          pytest -n 0 --capture=sys tests/core/sanitized.py
