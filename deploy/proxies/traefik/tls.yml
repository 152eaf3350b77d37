# Naru's gRPC API with TLS on both sides.
tls:
  stores:
    default:
      defaultCertificate:
        certFile: /etc/naru/tls/proxy.pem
        keyFile: /etc/naru/tls/proxy.key

http:
  routers:
    # Add no retry middleware: only the client knows whether a write is idempotent.
    naru:
      entryPoints: [naru]
      rule: PathPrefix(`/`)
      service: naru
      tls: {}

  services:
    naru:
      loadBalancer:
        serversTransport: naru
        servers:
          - url: https://broker-1.example.com:9192
          - url: https://broker-2.example.com:9192
          - url: https://broker-3.example.com:9192
        # Keeps new calls away from a dead or frozen broker.
        healthCheck:
          # Traefik's `mode: grpc` cannot use TLS. This is a call of an unknown method, to which a
          # live broker responds with UNIMPLEMENTED and the HTTP status 200.
          path: /probe
          headers:
            Content-Type: application/grpc
          interval: 1s
          timeout: 2s

  serversTransports:
    naru:
      # Each broker's certificate must have the host name of its URL.
      rootCAs: [/etc/naru/tls/ca.pem]
      forwardingTimeouts:
        dialTimeout: 2s
        # All calls to a broker share a connection. Without pings, Traefik would keep using one that
        # is half-open.
        readIdleTimeout: 1s
        pingTimeout: 3s
