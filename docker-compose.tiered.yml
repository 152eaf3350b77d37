# Adds tiered storage, in a SeaweedFS container that serves the S3 API at localhost:8333:
#   docker compose -f docker-compose.yml -f docker-compose.tiered.yml up --wait
# The credentials are for this demonstration only. See docs/guides/TIERED-STORAGE.md.

x-credentials: &credentials
  AWS_ACCESS_KEY_ID: naru
  AWS_SECRET_ACCESS_KEY: naru-s3-secret

x-broker: &broker
  depends_on:
    bucket: { condition: service_completed_successfully }
  environment:
    <<: *credentials
    KAFKA_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: 'true'
    NARU_REMOTE_STORAGE_URL: s3://naru/cluster
    NARU_REMOTE_STORAGE_S3_ENDPOINT: http://seaweedfs:8333
    # By default, the first upload takes a minute, and the first local deletion five.
    NARU_REMOTE_UPLOAD_INTERVAL_MS: 5000
    KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS: 2000

services:
  seaweedfs:
    image: &seaweedfs chrislusf/seaweedfs:4.18
    init: true
    restart: unless-stopped
    entrypoint: [weed]
    command:
      - server
      - -dir=/data
      - -ip=seaweedfs
      - -master.peers=none
      - -master.telemetry=false
      - -master.volumeSizeLimitMB=1024
      - -volume.max=100
      - -s3
    environment: *credentials
    ports: ['127.0.0.1:8333:8333']
    volumes: ['seaweedfs:/data']
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, 'http://seaweedfs:8333/status']
      interval: 10s
      start_period: 15m

  # SeaweedFS syncs writes only on request, and brokers delete what the store has confirmed.
  bucket:
    image: *seaweedfs
    depends_on:
      seaweedfs: { condition: service_healthy }
    entrypoint: [sh, -c]
    command:
      - |
        weed shell -master=seaweedfs:9333 <<END
        fs.configure -locationPrefix=/buckets/naru/ -fsync -apply
        s3.bucket.create -name naru
        END

  broker-1: *broker
  broker-2: *broker
  broker-3: *broker

volumes:
  seaweedfs:
