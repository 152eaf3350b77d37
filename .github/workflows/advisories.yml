name: Advisories

# An advisory can appear without any change, so this also runs every day.
on:
  schedule:
    - cron: '41 5 * * *'
  pull_request:
    paths: [package-lock.json, site/package-lock.json, '**/go.mod', clients/python/pyproject.toml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  npm:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: What the packages and images contain
        run: npm audit --omit=dev
      - name: The development tools
        run: npm audit --audit-level=high && npm audit --audit-level=high --prefix site

  go:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 naru.dev/naru/...
        working-directory: clients/go

  python:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: '3.15'
      - run: pip install pip-audit==2.10.1 && pip-audit --strict clients/python
