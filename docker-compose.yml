# Three brokers and the web console: docker compose up --wait
# Console: http://localhost:8080
# Bootstrap servers: localhost:9092, :9093 and :9094 from the host; broker-1:9092, broker-2:9092
# and broker-3:9092 from the compose network.
# With services: docker compose --profile registry up --wait (or --profile all)
# With Prometheus and Grafana: docker compose --profile monitoring up --wait
name: naru

x-container: &container
  image: naru
  # The image is built by broker-1.
  pull_policy: never
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  restart: unless-stopped

# A check of a healthy container lasts until the readiness changes, or for ten minutes.
x-long-poll: &long-poll
  interval: 1s
  timeout: 11m

x-broker: &broker
  <<: *container
  # Allow time for controlled shutdown to transfer partition leadership.
  stop_grace_period: 1m
  healthcheck:
    <<: *long-poll
    test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll]

x-service: &service
  <<: *container
  depends_on:
    broker-1: { condition: service_healthy }
    broker-2: { condition: service_healthy }
    broker-3: { condition: service_healthy }
  environment:
    NARU_BOOTSTRAP: broker-1:9092,broker-2:9092,broker-3:9092

x-cluster: &cluster
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker-1:9292,2@broker-2:9292,3@broker-3:9292
  # One listener for the compose network and one for the host: clients receive the advertised
  # addresses of the listener they connect to.
  KAFKA_LISTENERS: PLAINTEXT://:9092,HOST://:19092
  # The HTTP ports are published, so each container responds only to its own names.
  NARU_HTTP_ALLOWED_HOSTS: localhost
  # For topics with schema validation.
  KAFKA_CONFLUENT_SCHEMA_REGISTRY_URL: http://registry:8081

services:
  broker-1:
    <<: *broker
    build:
      context: .
      dockerfile: deploy/Dockerfile
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-1:9092,HOST://localhost:9092
      NARU_GRPC_LISTENERS: :9192
    ports: ['127.0.0.1:9092:19092', '127.0.0.1:9192:9192', '127.0.0.1:9392:9392']
    volumes: ['broker-1:/data']

  broker-2:
    <<: *broker
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-2:9092,HOST://localhost:9093
      NARU_GRPC_LISTENERS: :9193
    ports: ['127.0.0.1:9093:19092', '127.0.0.1:9193:9193', '127.0.0.1:9393:9392']
    volumes: ['broker-2:/data']

  broker-3:
    <<: *broker
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-3:9092,HOST://localhost:9094
      NARU_GRPC_LISTENERS: :9194
    ports: ['127.0.0.1:9094:19092', '127.0.0.1:9194:9194', '127.0.0.1:9394:9392']
    volumes: ['broker-3:/data']

  console:
    <<: *service
    command: [console, start, --host, 0.0.0.0, --set, allowed.hosts=console]
    environment:
      NARU_BOOTSTRAP: broker-1:9092,broker-2:9092,broker-3:9092
      # The address that the console logs when it is ready.
      CONSOLE_HOST_NAME: localhost
      CONSOLE_SCHEMA_REGISTRY_URL: http://registry:8081
      CONSOLE_CONNECT_URL: http://connect:8083
      CONSOLE_MIRROR_URL: http://mirror:8084
      CONSOLE_SQL_URL: http://sql:8088
    ports: ['127.0.0.1:8080:8080']
    healthcheck:
      <<: *long-poll
      test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll, '8080']

  registry:
    <<: *service
    profiles: [registry, rest, connect, sql, all]
    command: [registry, start, --host, 0.0.0.0, --set, allowed.hosts=registry]
    ports: ['127.0.0.1:8081:8081']
    healthcheck:
      <<: *long-poll
      test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll, '8081']

  rest:
    <<: *service
    profiles: [rest, all]
    command: [rest, start, --host, 0.0.0.0, --set, allowed.hosts=rest, --set, 'schema.registry.url=http://registry:8081']
    ports: ['127.0.0.1:8082:8082']
    healthcheck:
      <<: *long-poll
      test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll, '8082']

  connect:
    <<: *service
    profiles: [connect, all]
    command: [connect, start, --host, 0.0.0.0, --set, allowed.hosts=connect, --set, 'schema.registry.url=http://registry:8081']
    environment:
      NARU_BOOTSTRAP: broker-1:9092,broker-2:9092,broker-3:9092
      CONNECT_FILE_ALLOWED_PATHS: /data
    ports: ['127.0.0.1:8083:8083']
    volumes: ['connect-files:/data']
    healthcheck:
      <<: *long-poll
      test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll, '8083']

  mirror:
    <<: *service
    profiles: [mirror, all]
    command: [mirror, start, --host, 0.0.0.0, --set, allowed.hosts=mirror]
    ports: ['127.0.0.1:8084:8084']
    healthcheck:
      <<: *long-poll
      test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll, '8084']

  sql:
    <<: *service
    profiles: [sql, all]
    command: [sql, start, --host, 0.0.0.0, --set, allowed.hosts=sql]
    environment:
      NARU_BOOTSTRAP: broker-1:9092,broker-2:9092,broker-3:9092
      KSQL_KSQL_SCHEMA_REGISTRY_URL: http://registry:8081
      KSQL_KSQL_CONNECT_URL: http://connect:8083
      KSQL_KSQL_STREAMS_STATE_DIR: /data/sql
    ports: ['127.0.0.1:8088:8088']
    healthcheck:
      <<: *long-poll
      test: [CMD, node, /opt/naru/deploy/probe.js, --long-poll, '8088']

  prometheus:
    image: prom/prometheus:v2.53.0
    profiles: [monitoring]
    restart: unless-stopped
    ports: ['127.0.0.1:9090:9090']
    volumes:
      - ./deploy/monitoring:/etc/prometheus:ro
      # prometheus.yml shares the rules of the Helm chart.
      - ./deploy/helm/naru/alerts.yml:/etc/helm/naru/alerts.yml:ro

  grafana:
    image: grafana/grafana:11.6.0
    profiles: [monitoring]
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/naru.json
    ports: ['127.0.0.1:3000:3000']
    volumes:
      - ./deploy/monitoring/grafana/datasources.yml:/etc/grafana/provisioning/datasources/naru.yml:ro
      - ./deploy/monitoring/grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/naru.yml:ro
      - ./deploy/monitoring/grafana/naru.json:/etc/grafana/dashboards/naru.json:ro

volumes:
  broker-1:
  broker-2:
  broker-3:
  connect-files:
