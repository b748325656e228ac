"""Finds out which running clusters a recommendation needs, and measures them.

A *row* is a configuration, a *column* is a condition, and a *cell* has one of each. ../README.md
describes the method. search.py repeats three steps:

1. contest.py and questions.py list the open questions, from steps.py.
2. answers.py has them answered.
3. knowledge.py takes note of the answers, in samples.py, hopes.py, constraints.py, stability.py
   and leases.py.

setup.py has what a search is given: the conditions to check (clusters.py), the order of safety
(dominance.py) and the trials' bounds (trial_bounds.py).
"""
