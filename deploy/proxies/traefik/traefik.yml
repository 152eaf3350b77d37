# Traefik's static configuration for Naru's gRPC API.
global:
  checkNewVersion: false

entryPoints:
  naru:
    address: 0.0.0.0:9190
    transport:
      respondingTimeouts:
        # To Traefik, a whole stream is one request, which by default must be read within 60 s.
        readTimeout: 0

providers:
  file:
    # A copy of plain.yml or tls.yml.
    filename: /etc/traefik/naru.yml
