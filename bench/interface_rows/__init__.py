"""The rows of interfaces.py. `rig` runs and times them, and each other module has the rows of one subject."""
