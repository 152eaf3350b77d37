version: v2
inputs:
  - directory: ../../proto
    paths: [../../proto/naru/v1, ../../proto/naru/admin]
plugins:
  - local: [go, tool, protoc-gen-go]
    out: .
    opt: module=naru.dev/naru
  - local: [go, tool, protoc-gen-go-grpc]
    out: .
    opt: module=naru.dev/naru
