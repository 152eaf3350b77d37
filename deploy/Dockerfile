# Runs a broker by default, or any CLI command:
#   docker run --rm naru topic list --bootstrap broker-1:9092,broker-2:9092,broker-3:9092
# The target `dev` replaces Kafka's images in compose files and Testcontainers:
#   docker build -f deploy/Dockerfile --target dev -t naru-dev .
FROM node:24-bookworm-slim AS manifests
WORKDIR /source
COPY package.json package-lock.json ./
COPY packages packages
RUN find packages -type f ! -name package.json -delete

# This stage stays cached when only source files change.
FROM node:24-bookworm-slim AS dependencies
WORKDIR /source
COPY --from=manifests /source ./
RUN npm ci --ignore-scripts --no-audit --no-fund

FROM dependencies AS build
COPY . .
RUN node dev/image.ts /opt/naru > /libraries

# Has no ENTRYPOINT and no HEALTHCHECK, because it also serves as an init container, and runs as
# root, because Docker creates the directory of a bind mount for root.
FROM node:24-bookworm-slim AS dev
RUN apt-get update && apt-get install -y --no-install-recommends \
      curl net-tools netcat-openbsd procps \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/naru /opt/naru
COPY deploy/dev /opt/naru/deploy/dev
ENV NODE_COMPILE_CACHE=/var/cache/naru
# Running a broker and a tool warms the compile cache. With `--network host`, the default ports could
# belong to a running cluster.
RUN /opt/naru/deploy/dev/install \
 && { kafka-server-start --override log.dirs=/tmp/data --override listeners=PLAINTEXT://localhost:1092 \
        --override controller.quorum.voters=1@localhost:1292 & } \
 && kafka-topics --bootstrap-server localhost:1092 --list && kill $! && wait $! && rm -r /tmp/data
WORKDIR /home/appuser
VOLUME /data
EXPOSE 9092
ENTRYPOINT []
CMD ["/etc/kafka/docker/run"]

FROM build AS system
WORKDIR /opt/naru
# The final image has only Node and the shared libraries it needs: no shell, no package manager.
RUN mkdir -p /system/tmp node_modules/.cache \
 && xargs --arg-file=/libraries cp --parents --dereference --target-directory=/system \
          /etc/nsswitch.conf /usr/bin/env /usr/local/bin/node \
 && ln -s /opt/naru/node_modules/@naru/cli/bin/naru.js /usr/local/bin/naru \
 && cp --parents --no-dereference /usr/local/bin/naru /system \
 && chmod 1777 /system/tmp && chown 10001:0 node_modules/.cache \
 && cd /system && install -d -o 10001 -g 0 -m 770 data var/lib/kafka/data bitnami/kafka/data \
      tmp/kraft-combined-logs tmp/kafka-logs
# A new volume gets the owner of its mount point. These are for docker-compose.secure.yml.
RUN mkdir /system/secrets && cd /system/secrets \
 && install -d -o 10001 -g 0 -m 700 console registry rest connect mirror sql prometheus
# Warm the compile cache with a broker and the registry. It is per user, so use the runtime user.
# The registry loads its code and exits, because it rejects the setting. With
# `--network host`, the default ports could belong to a running cluster.
USER 10001:0
ENV NODE_COMPILE_CACHE=/opt/naru/node_modules/.cache/node
RUN naru start -c deploy/server.properties --set log.dirs=/tmp/data \
      --set listeners=PLAINTEXT://localhost:1092 --set controller.quorum.voters=1@localhost:1292 \
      --set naru.grpc.listeners=:1192 --set naru.http.listeners=:1392 & \
    naru cluster health -b localhost:1092 --until healthy --timeout 2m && kill $! && wait $! \
 && { naru registry start --set log.level=none 2>&1 | grep -q NARU-CFG-; } \
 && chmod -R a-w node_modules/.cache

FROM scratch
COPY --from=system /system /
COPY --from=system /opt/naru /opt/naru
USER 10001:0
ENV NODE_COMPILE_CACHE=/opt/naru/node_modules/.cache/node
# The other candidates in server.properties are not declared: they count only if a user mounts them.
VOLUME /data
EXPOSE 9092 9192 9292 9392
HEALTHCHECK --interval=10s --timeout=30s --start-period=15m \
  CMD ["node", "/opt/naru/deploy/probe.js"]
ENTRYPOINT ["node", "/opt/naru/node_modules/@naru/cli/bin/naru.js"]
CMD ["start", "-c", "/opt/naru/deploy/server.properties"]
