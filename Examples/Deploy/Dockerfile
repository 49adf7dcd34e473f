# In the package's root: docker build -f Examples/Deploy/Dockerfile -t raft-kv .
FROM swift:6.3.1-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends make libssl-dev
WORKDIR /src
COPY . .
ARG VERSION
RUN make dist TRAITS=TLS VERSION="$VERSION"

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl libssl3 rclone tini \
  && rm -rf /var/lib/apt/lists/* \
  && install -d -o 10001 -g 10001 /var/lib/raft-kv /var/lib/raft-kv-backups /var/lib/raft-kv-backups/files \
    /tls /tls/members /tls/client-admin
COPY --from=build /src/.build/dist/ /usr/local/bin/
USER 10001:10001
# The data lies below the mount point, so that a corrupt directory can be renamed.
VOLUME /var/lib/raft-kv
# At these addresses the server also needs RAFT_KV_TLS, which compose.yaml and kubernetes.yaml set.
ENV RAFT_KV_DATA=/var/lib/raft-kv/data \
  RAFT_KV_API_ADDR=0.0.0.0:21001 \
  RAFT_KV_RAFT_ADDR=0.0.0.0:22001 \
  RAFTCTL_ADDR=127.0.0.1:22001
EXPOSE 21001 22001
# The kernel drops the signals that process 1 does not handle, such as a SIGTERM during the start.
ENTRYPOINT ["tini", "--", "raft-kv"]
CMD ["serve"]
