name: Set up
description: Installs the tools that .ci/run expects
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: actions/setup-python@v7
      with:
        python-version: '3.15'
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-go@v6
      with:
        go-version-file: clients/go/go.mod
        cache-dependency-path: '**/go.sum'
    - uses: mamba-org/setup-micromamba@v3
