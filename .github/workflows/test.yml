# Runs the test command of the README, at full size.
name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          check-latest: true
      - uses: actions/setup-node@v6
        with:
          node-version: '26'
      - uses: actions/setup-python@v6
        with:
          python-version: '3.15'
      - run: go test ./...
        env:
          KISSVDB_FULL_TESTS: '1'
