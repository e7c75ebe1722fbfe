# The API and the on-disk formats live in proto/; third_party/ holds google/rpc, unchanged, so that nothing
# has to be fetched. `make check` runs lint, format, breaking and drift (scripts/check-protos.sh).
version: v2
modules:
  - path: proto
    # A link into the next module, so that protoc needs only `-I proto`.
    excludes: [proto/google]
  - path: third_party/googleapis
lint:
  use: [STANDARD, COMMENTS]
  # A module's own path: a directory above it is not honoured.
  ignore: [third_party/googleapis]
  disallow_comment_ignores: true
breaking:
  use: [FILE]
  ignore: [third_party/googleapis]
