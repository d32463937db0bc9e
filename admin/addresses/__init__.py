"""aurora-addresses: makes the addresses of jobs lead to their instances."""
