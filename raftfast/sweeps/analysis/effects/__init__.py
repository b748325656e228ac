"""Estimates the effects of a sweep's keys for `importance`."""
