name: Downloads

# A run by hand builds the files too, and publishes them only if it is for a tag.
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    # The tests need root for their namespaces.
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the version follows from the history
      - run: make check-tag TAG="$GITHUB_REF_NAME"
        if: github.ref_type == 'tag'
      - run: make downloads-deb
      - run: make test-unit
      - run: make test-client downloads-client
        if: matrix.debian == 12
      - uses: actions/upload-artifact@v7
        with:
          name: debian${{ matrix.debian }}-${{ runner.arch }}
          path: build/downloads
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/download-artifact@v7
        with:
          path: build/downloads
          merge-multiple: true
      - run: make publish TAG="$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
