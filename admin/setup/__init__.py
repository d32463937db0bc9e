"""aurora-setup: see README.md."""
