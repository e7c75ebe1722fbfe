# The nightly tier, with a new seed.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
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
      # It installs the server of S3.
      - uses: mamba-org/setup-micromamba@v2
      # Root mounts disk images and installs the tools of the tests. Git refuses root a clone that another user owns.
      - name: Test
        run: |
          sudo git config --system --add safe.directory '*'
          sudo --preserve-env env "PATH=$PATH" .ci/nightly
