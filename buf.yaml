version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
  ignore:
    - proto/google
  # Produce and ProduceStream share their messages, so that a request can be retried with either.
  ignore_only:
    RPC_REQUEST_RESPONSE_UNIQUE: [proto/naru/v1/producer.proto]
    RPC_REQUEST_STANDARD_NAME: [proto/naru/v1/producer.proto]
    RPC_RESPONSE_STANDARD_NAME: [proto/naru/v1/producer.proto]
breaking:
  use:
    - FILE
  # The inter-broker protocol is versioned separately.
  ignore:
    - proto/naru/internal
