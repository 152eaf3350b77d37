name: Set up
description: Installs the tools that .ci/run expects
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v5
      with:
        node-version: 24
    - uses: actions/setup-go@v6
      with:
        go-version-file: examples/go/go.mod
        cache-dependency-path: '**/go.sum'
    - uses: mamba-org/setup-micromamba@v2
