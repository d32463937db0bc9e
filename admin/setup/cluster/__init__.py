"""A cluster on Mesos: its subcommands, and the parts that they share."""
