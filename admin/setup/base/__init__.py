"""What every subcommand uses: machines, steps, checks, settings and logins."""
