# shellcheck shell=sh
# Lets one more group write a new volume. The agent resets the volume's owner at each launch, but not its ACL.

# $1: the id of the group.
aurora_open_volume() {
    setfacl -m "group:$1:rwx" data/
}
