# Naru's gRPC API without TLS.
http:
  routers:
    # Add no retry middleware: only the client knows whether a write is idempotent.
    naru:
      entryPoints: [naru]
      rule: PathPrefix(`/`)
      service: naru

  services:
    naru:
      loadBalancer:
        serversTransport: naru
        servers:
          - url: h2c://broker-1.example.com:9192
          - url: h2c://broker-2.example.com:9192
          - url: h2c://broker-3.example.com:9192
        # Keeps new calls away from a dead or frozen broker.
        healthCheck:
          mode: grpc
          interval: 1s
          timeout: 2s

  serversTransports:
    naru:
      forwardingTimeouts:
        dialTimeout: 2s
        # All calls to a broker share a connection. Without pings, Traefik would keep using one that
        # is half-open.
        readIdleTimeout: 1s
        pingTimeout: 3s
