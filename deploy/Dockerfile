# Runs a broker by default, or any CLI command:
#   docker run --rm naru topic list --bootstrap broker-1:9092,broker-2:9092,broker-3:9092
# The target `dev` replaces Kafka's images in compose files and Testcontainers:
#   docker build -f deploy/Dockerfile --target dev -t naru-dev .

# The compilers run on the machine's own architecture, whatever that of the image. Only BuildKit
# sets BUILDPLATFORM and TARGETARCH.
FROM --platform=${BUILDPLATFORM:-linux} node:26-bookworm-slim AS manifests
WORKDIR /source
COPY package.json package-lock.json ./
COPY packages packages
RUN find packages -type f ! -name package.json -delete

# This stage stays cached when only source files change. /source gets the build tools, and /target
# the packages that go into the images, with the native code for their architecture.
FROM --platform=${BUILDPLATFORM:-linux} node:26-bookworm-slim AS dependencies
WORKDIR /source
COPY --from=manifests /source ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY --from=manifests /source /target
ARG TARGETARCH
RUN cd /target && echo "${TARGETARCH:-$(dpkg --print-architecture)}" | sed s/amd64/x64/ > cpu \
 && npm ci --omit=dev --cpu="$(cat cpu)" --ignore-scripts --no-audit --no-fund

FROM dependencies AS build
COPY package.json tsconfig.json ./
COPY dev dev
COPY proto proto
COPY packages packages
COPY deploy/*.* deploy/
RUN node dev/image.ts /target "$(cat /target/cpu)" /images

# Node's symbols take over 30 MB, and only serve native debuggers and profilers.
FROM node:26-bookworm-slim AS runtime
RUN apt-get update && apt-get install -y --no-install-recommends binutils \
 && strip /usr/local/bin/node

# The programs that health checks and start scripts use.
FROM runtime AS dev-system
RUN apt-get update && apt-get install -y --no-install-recommends \
      ca-certificates curl net-tools netcat-openbsd procps
COPY deploy/copy-system /usr/local/bin/
COPY --from=build /images/dev /opt/naru
RUN copy-system /system /etc/passwd /etc/group /etc/os-release $(find /lib/terminfo -type f) \
      /etc/ssl/certs/ca-certificates.crt /usr/bin/awk /usr/bin/getent /usr/bin/nc /usr/bin/which \
      $(dpkg --listfiles bash coreutils curl diffutils findutils grep gzip hostname net-tools \
          procps sed tar | grep -E '^(/usr)?/s?bin/')

# Has no ENTRYPOINT and no HEALTHCHECK, because it also serves as an init container, and runs as
# root, because Docker creates the directory of a bind mount for root.
FROM scratch AS dev
COPY --from=dev-system /system /
COPY --from=build /images/dev /opt/naru
COPY deploy/dev /opt/naru/deploy/dev
ENV NODE_COMPILE_CACHE=/var/cache/naru
RUN ["/opt/naru/deploy/dev/install"]
WORKDIR /home/appuser
VOLUME /data
EXPOSE 9092
CMD ["/etc/kafka/docker/run"]

# The final image has only Node and the shared libraries it needs: no shell, no package manager.
FROM runtime AS system
COPY deploy/copy-system /usr/local/bin/
COPY --from=build /images/default /opt/naru
WORKDIR /opt/naru
RUN copy-system /system /usr/bin/env \
 && ln -s /opt/naru/node_modules/@naru/cli/bin/naru.js /usr/local/bin/naru \
 && cp --parents --no-dereference /usr/local/bin/naru /system \
 && install -d -o 10001 -g 0 node_modules/.cache
# A new volume gets the owner of its mount point. The secrets are for docker-compose.secure.yml.
RUN cd /system && install -d -o 10001 -g 0 -m 770 \
      $(sed -n 's/^naru.log.dir.candidates=/,/; T; s|,/| |gp' /opt/naru/deploy/server.properties) \
 && mkdir secrets && cd secrets \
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
