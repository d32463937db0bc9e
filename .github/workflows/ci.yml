name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The tests need Debian's packages, and root for their namespaces. Their container engines cannot keep images on
    # the container's overlay file system, so /tmp is a volume. On cgroups v2, they can limit memory only in the
    # host's cgroup namespace.
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the last release, and the linters compare with it
      - run: .ci/run
