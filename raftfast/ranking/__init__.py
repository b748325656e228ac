"""Ranks timeout strategies at an equal rate of needless elections (`raftfast rank`)."""
