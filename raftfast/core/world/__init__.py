"""The simulated world around the servers: clocks, network, disks, faults and chance."""
