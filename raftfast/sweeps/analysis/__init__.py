"""Analyses a sweep's results: the best points, the effects of keys, and a recommendation.

A recommendation has eight stages. recommender.py calls the first two, and screening.py repeats
stages 3 to 6 until a winner passes them all. Only the stages in verification/ simulate.

1. decision/configurations.py and cells.py arrange the points by configuration and condition.
2. verification/clusters.py finds the distinct and the extreme conditions.
3. decision/regret.py orders the configurations by their worst regret, and finds ties.
4. verification/stability.py checks the best configurations in the extreme conditions.
5. The same module checks the winner between these conditions, and starts the confirming runs.
6. decision/problems.py leaves out what the real system rejects.
7. verification/stability.py finds the longest stall that the winner tolerates.
8. next_sweep.py and refinement.py find the values to try next.

Stages 3, 5 and 8 need margins, for which runs/margins.py samples the timers of a strategy.
"""
