# `npm run verify`, with a job for each suite. It runs the release check and the nightly suites every night, and
# otherwise the chosen ones.
name: verify

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      suites:
        description: Names of suites, --release or --nightly. Leave it empty for both.
        type: string
  workflow_call:
    inputs:
      suites:
        type: string
        required: true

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
          node-version: 26
      - id: list
        run: |
          names=$(xargs npm run -s verify -- --list <<< "$SUITES")
          echo "suites=$names" >> "$GITHUB_OUTPUT"
        env:
          SUITES: ${{ inputs.suites || '--release --nightly' }}

  suite:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - run: .ci/install
      - run: npm run verify -- ${{ matrix.suite }}
