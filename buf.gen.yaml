# Run by scripts/generate.sh. Plugins are local and pinned in package.json; nothing is fetched.
version: v2
# Every `out` below holds generated code only and is emptied first.
clean: true
inputs:
  # Both modules: errors carry messages of google/rpc that the API does not import. Codes come with gRPC itself.
  - directory: .
    exclude_paths: [third_party/googleapis/google/rpc/code.proto]
plugins:
  # What is on disk. Only the server has it.
  - local: protoc-gen-es
    out: services/gen
    opt: [target=ts, import_extension=js]
    types: [safefile.storage.v1]
  # The API and google/rpc. Server and console import them from here, as `#gen/*` and `#rpc/*`.
  - local: protoc-gen-es
    out: clients/typescript/src/gen
    opt: [target=ts, import_extension=js]
    include_imports: true
    exclude_types: [safefile.storage.v1]
