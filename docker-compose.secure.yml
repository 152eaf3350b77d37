# Adds TLS, SCRAM users and ACLs to the brokers:
#   docker compose -f docker-compose.yml -f docker-compose.secure.yml up --wait
#   docker compose -f docker-compose.yml -f docker-compose.secure.yml logs --no-log-prefix security
# The second command prints the settings for clients. Start from empty volumes: the users are
# created together with the cluster.

x-broker: &broker
  command: [start, -c, /security/server.properties]
  depends_on:
    security: { condition: service_completed_successfully }
  volumes: ['security:/security:ro']

x-service: &service
  environment: { NARU_COMMAND_CONFIG: /security/client.properties }
  volumes: ['security:/security:ro']

x-cluster: &cluster
  KAFKA_LISTENERS: SASL_SSL://:9092,HOST://:19092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:SASL_SSL,CONTROLLER:SSL
  KAFKA_LOG_DIRS: /data
  NARU_HTTP_LISTENERS: :9392

services:
  # Generates the certificates and passwords once.
  security:
    image: naru
    pull_policy: never
    read_only: true
    cap_drop: [ALL]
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

  console: *service
  registry: *service
  rest: *service
  connect: *service

volumes:
  security:
