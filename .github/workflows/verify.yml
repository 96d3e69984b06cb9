# `npm run verify`, with a job for each suite, because all of them together take hours.
name: verify

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  list:
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - id: list
        run: echo "suites=$(npm run -s verify -- --list)" >> "$GITHUB_OUTPUT"

  suite:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - run: .ci/install
      - run: npm run verify -- --fresh ${{ matrix.suite }}
