# The two test commands side by side, the other versions of Node and Effect, and the other systems.
name: test

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm ci
      - run: npm run check:package
      - run: npm run check:workflows
      - run: npm run docs

  # These jobs have not run yet.
  systems:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      # It builds the package too.
      - run: npm ci
      - run: npm run demo
      - name: The demo, with the built package
        run: node examples/demo.ts
      - run: node dist/cli/main.js --version

  tests:
    strategy:
      fail-fast: false
      matrix:
        suite: [test, slow, versions]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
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
