# shellcheck shell=bash
# Where Docker's images have come from. The caller defines ask_docker, which runs Docker's client.

# Prints NAME@DIGEST for each repository from which the image $1 has come, or to which it has gone, on one line.
registry_digests() {
  local found id digests digest path socket labels=''
  found=$(ask_docker image inspect --format '{{.Id}} {{range .RepoDigests}}{{.}} {{end}}' -- "$1") || return
  read -r id digests <<<"$found"
  [[ $id == sha256:* ]] || return 1

  # The containerd store makes up a digest for each tag, but its labels name the repositories that have had the image.
  if [[ $digests == *"@$id"* ]]; then
    socket=/run/docker/containerd/containerd.sock
    [[ -S $socket ]] || socket=/run/containerd/containerd.sock
    labels=$(env -i PATH="$PATH" ctr --connect-timeout 2s --address $socket \
      --namespace moby content ls "digest==$id") || true
  fi
  for digest in $digests; do
    path=${digest%@*}
    if [[ $labels != *"$id"* || $labels, == *distribution.source*[=,/]"${path#*/}"[,[:space:]]* ]]; then
      printf '%s ' "$digest"
    fi
  done
}

# For the arguments of Mesos's `docker run`, prints the option that tells the scheduler the digests of the image.
digests_option() {
  local digests
  while (($#)) && [[ $1 != --name ]]; do shift; done
  shift 2 || return

  # Only options of the form --KEY=VALUE come between the container's name and the image.
  while [[ ${1-} == -* ]]; do shift; done
  digests=$(registry_digests "${1-}") || return
  echo "--label=org.apache.aurora.digests=$digests"
}
