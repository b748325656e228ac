"""The types from which the schema is built, and the values that a user has given."""
