# Extends the repository's docker-compose.yml. The host ports are ephemeral, so that the example can
# run beside another cluster.
services:
  broker-1: { ports: !reset [] }
  broker-2: { ports: !reset [] }
  broker-3: { ports: !reset [] }
  connect: { ports: !override ['127.0.0.1::8083'] }

  postgres:
    image: postgres:18
    command: [postgres, -c, wal_level=logical]
    environment: { POSTGRES_PASSWORD: example }
    ports: ['127.0.0.1::5432']
    healthcheck:
      # Over TCP, because the server that initializes the database listens only on a socket.
      test: [CMD, pg_isready, -h, 127.0.0.1]
      interval: 1s
      start_period: 2m
