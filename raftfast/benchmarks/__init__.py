"""The gate for the output of benchmark tools, such as pytest-benchmark and `go test -bench`.

A *benchmark* times some code. One *run* of a tool has several *rounds*, each of which times one or
more *iterations*. A *side* is the times of one version, from a single file or a folder of runs.

The functions in `api/` come here if a tool has measured any of their times. The classes here extend
those for measured elections, and leave any plain times among their input to these base classes.
"""
