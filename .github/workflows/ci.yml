# .ci/run holds all steps, so that any other CI system or a person can run the same.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier versions from the history.
          fetch-depth: 0
          persist-credentials: false
      # The runner brings npm, Python, a JDK, Maven and Rust.
      - uses: actions/setup-go@v5
        with:
          go-version-file: clients/go/go.mod
          cache: false
      # Root mounts disk images and installs the tools of the tests. Git refuses root a clone that another user owns.
      - name: Check and test
        run: |
          sudo git config --system --add safe.directory '*'
          sudo --preserve-env env "PATH=$PATH" .ci/run
