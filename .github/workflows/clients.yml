# The conformance suite of each client that a pull request changes. The protos and the suite concern all of them.
name: Clients

on:
  pull_request:
    paths: ["clients/**", "proto/**", "test/conformance/**"]

permissions:
  contents: read

concurrency:
  group: clients-${{ github.ref }}
  cancel-in-progress: true

jobs:
  conformance:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        # The nightly tier runs only a sample of the cases with these.
        include:
          - { folder: typescript, language: typescript }
          - { folder: python, language: python-aio }
          - { folder: go, language: go }
          - { folder: java, language: java }
          - { folder: rust, language: rust }
    steps:
      - uses: actions/checkout@v5
        with:
          # The checkout is a merge, whose first parent is the base of the pull request.
          fetch-depth: 2
          persist-credentials: false
      - id: client
        run: git diff --quiet HEAD^ HEAD -- clients/${{ matrix.folder }} proto test/conformance || echo changed=true >>"$GITHUB_OUTPUT"
      # The runner brings npm, Python, a JDK, Maven and Rust.
      - if: steps.client.outputs.changed && matrix.folder == 'go'
        uses: actions/setup-go@v5
        with:
          go-version-file: clients/go/go.mod
          cache: false
      - if: steps.client.outputs.changed
        name: Test
        env:
          SAFEFILE_TEST_LANGUAGES: ${{ matrix.language }}
          SAFEFILE_TEST_LANGUAGES_REQUIRED: "1"
        run: |
          sudo git config --system --add safe.directory '*'
          sudo --preserve-env env "PATH=$PATH" make test TESTS="conformance/conformance.root.release conformance/secure.root.release"
