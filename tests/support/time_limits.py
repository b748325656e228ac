"""The tests' only time limit. No test may depend on the speed of the machine.

To show that something ends early, a test gives it work that would take hours.
"""

PATIENCE_S = 300
"""How long a test waits for something that takes a second, before it concludes that it hangs."""
