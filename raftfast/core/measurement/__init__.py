"""The measurements of a trial, and the rules that end a trial."""
