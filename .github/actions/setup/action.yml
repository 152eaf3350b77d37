name: Set up
description: Installs the tools that .ci/run expects
runs:
  using: composite
  steps:
    # If the runner's Node is too old, dev/install downloads one and checks its pinned hash.
    - uses: actions/setup-python@v6
      with:
        python-version: '3.15'
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-go@v6
      with:
        go-version-file: clients/go/go.mod
        cache-dependency-path: '**/go.sum'
    - uses: mamba-org/setup-micromamba@v2
