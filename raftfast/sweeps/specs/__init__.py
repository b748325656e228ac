"""The specs of sweeps: from TOML tables to points, each with a scenario."""
