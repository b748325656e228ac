"""The simulated environment of the servers: clocks, network, disks, faults and randomness."""
