"""Rounds are the kind of lanes that computes elections of any number of terms."""
