# The release tier, one job for each part of scripts/test/tiers.ts.
name: Release tier

on:
  schedule:
    - cron: "17 5 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    # A part should end within 30 minutes, after the installation of its tools.
    timeout-minutes: ${{ matrix.part == 'sweep' && 180 || 45 }}
    strategy:
      fail-fast: false
      matrix:
        part:
          [
            containers,
            client-installs,
            installs,
            client-hosts,
            nginx,
            clients,
            availability,
            versions,
            nfs,
            nfs-tour,
            cephfs-tour,
            glusterfs-tour,
            tours,
            network,
            sweep,
            logs,
            faults,
            history,
            crowd,
            system,
            command,
            restores,
            mirror,
            rest,
          ]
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
          sudo --preserve-env env "PATH=$PATH" .ci/release ${{ matrix.part }}
