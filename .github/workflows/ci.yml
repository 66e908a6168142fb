# Runs .ci/run, which has all checks. CONTRIBUTING.md says what they are.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # earlier releases are built from the history
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          # The newest patch release. go.mod names the oldest that the product needs, but internal/dev/packages needs a later one.
          go-version: "1.26.x"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: .ci/run
