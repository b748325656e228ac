"""Parses text, JSON and workbooks into tables of cells."""
