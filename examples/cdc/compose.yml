# Extends the repository's docker-compose.yml. The host ports are ephemeral, so that the example can
# run beside another cluster.
services:
  broker-1: { ports: !reset [] }
  broker-2: { ports: !reset [] }
  broker-3: { ports: !reset [] }
  registry: { ports: !reset [] }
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

  opensearch:
    image: opensearchproject/opensearch:3.5.0
    environment:
      discovery.type: single-node
      DISABLE_SECURITY_PLUGIN: 'true'
      DISABLE_INSTALL_DEMO_CONFIG: 'true'
      OPENSEARCH_JAVA_OPTS: -Xms512m -Xmx512m
    ports: ['127.0.0.1::9200']

  s3:
    image: chrislusf/seaweedfs:4.18
    command: [server, -s3, -volume.max=200, -master.telemetry=false]
    environment: { AWS_ACCESS_KEY_ID: example, AWS_SECRET_ACCESS_KEY: example-secret }
    ports: ['127.0.0.1::8333']
