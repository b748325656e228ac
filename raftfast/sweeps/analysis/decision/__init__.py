"""Orders the configurations of a sweep by their worst regret. Nothing here simulates."""
