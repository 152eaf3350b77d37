# Adds TLS, SCRAM users and ACLs to the brokers, and gives each service its own user:
#   docker compose -f docker-compose.yml -f docker-compose.secure.yml up --wait
#   docker compose -f docker-compose.yml -f docker-compose.secure.yml logs --no-log-prefix security
# The second command prints the settings for clients. Start from empty volumes: the users are
# created together with the cluster.

x-setup: &setup
  image: naru
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  healthcheck: { disable: true }

x-broker: &broker
  command: [start, -c, /security/server.properties]
  depends_on:
    security: { condition: service_completed_successfully }
  volumes: ['security:/security:ro']

x-service: &service
  environment: { NARU_COMMAND_CONFIG: /security/client.properties }
  depends_on: &after-users
    users: { condition: service_completed_successfully }

x-cluster: &cluster
  KAFKA_LISTENERS: SASL_SSL://:9092,HOST://:19092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:SASL_SSL,CONTROLLER:SSL
  KAFKA_INTER_BROKER_LISTENER_NAME: SASL_SSL
  KAFKA_LOG_DIRS: /data
  NARU_HTTP_LISTENERS: :9392
  # Schema validation needs a login for the registry; see docs/reference/services/registry.md.
  KAFKA_CONFLUENT_SCHEMA_REGISTRY_URL: ''

services:
  # Generates the certificates and the administrator's password once.
  security:
    <<: *setup
    network_mode: none
    command: [security, init, /data, --host, broker-1, broker-2, broker-3, --compose]
    volumes: ['security:/data']

  broker-1:
    <<: *broker
    environment:
      <<: *cluster
      KAFKA_ADVERTISED_LISTENERS: SASL_SSL://broker-1:9092,HOST://localhost:9092

  broker-2:
    <<: *broker
    environment:
      <<: *cluster
      KAFKA_ADVERTISED_LISTENERS: SASL_SSL://broker-2:9092,HOST://localhost:9093

  broker-3:
    <<: *broker
    environment:
      <<: *cluster
      KAFKA_ADVERTISED_LISTENERS: SASL_SSL://broker-3:9092,HOST://localhost:9094

  # Creates the users of the services. A service mounts only its own volume, so it has neither the
  # brokers' key nor the password of another user.
  users:
    <<: *setup
    # A request may time out on a busy machine, and the command resumes where it stopped.
    restart: on-failure:10
    command: [security, services, /secrets, --bootstrap, 'broker-1:9092,broker-2:9092,broker-3:9092']
    environment: { NARU_COMMAND_CONFIG: /security/client.properties }
    depends_on:
      broker-1: { condition: service_healthy }
      broker-2: { condition: service_healthy }
      broker-3: { condition: service_healthy }
    volumes:
      - security:/security:ro
      - console-secrets:/secrets/console
      - registry-secrets:/secrets/registry
      - rest-secrets:/secrets/rest
      - connect-secrets:/secrets/connect
      - mirror-secrets:/secrets/mirror
      - sql-secrets:/secrets/sql
      - prometheus-secrets:/secrets/prometheus

  console: { <<: *service, volumes: ['console-secrets:/security:ro'] }
  registry: { <<: *service, volumes: ['registry-secrets:/security:ro'] }
  rest: { <<: *service, volumes: ['rest-secrets:/security:ro'] }
  connect: { <<: *service, volumes: ['connect-secrets:/security:ro'] }
  mirror: { <<: *service, volumes: ['mirror-secrets:/security:ro'] }
  sql: { <<: *service, volumes: ['sql-secrets:/security:ro'] }

  prometheus:
    # The owner of the password file.
    user: '10001:0'
    tmpfs: ['/prometheus:uid=10001']
    command: [--config.file=/etc/prometheus/prometheus.secure.yml, --storage.tsdb.path=/prometheus]
    depends_on: *after-users
    volumes: ['prometheus-secrets:/security:ro']

volumes:
  security:
  console-secrets:
  registry-secrets:
  rest-secrets:
  connect-secrets:
  mirror-secrets:
  sql-secrets:
  prometheus-secrets:
