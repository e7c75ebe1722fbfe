# Writes bare stubs for Go into ./safefilev1 of any module. clients/README.md has the command.
version: v2
plugins:
  - local: protoc-gen-go
    out: .
    opt: [module=github.com/safefile/safefile/clients/go]
    types: [safefile.v1]
  - local: protoc-gen-go-grpc
    out: .
    opt: [module=github.com/safefile/safefile/clients/go]
    types: [safefile.v1]
