# shellcheck shell=sh
# Starts a shell for `aurora task exec` without a command.
command -v bash >/dev/null && exec bash
exec sh
