"""What the options of `init` set up, on one server and in a cluster."""
