"""Orders the configurations of a sweep, and applies its rules. No running cluster is measured."""
