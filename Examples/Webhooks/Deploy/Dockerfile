# In the application's directory, with the path of swift-raft if Package.swift has no URL for it:
#   docker build -f Deploy/Dockerfile --build-context swift-raft=../.. -t webhooks:1 .
FROM scratch AS swift-raft

FROM docker.io/library/swift:6.3.1-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends libcurl4-openssl-dev libsqlite3-dev libssl-dev
COPY --from=swift-raft / /swift-raft
WORKDIR /app
COPY . .
# Otherwise SwiftPM may pass the traits in another order, and compile the library twice.
ENV SWIFT_DETERMINISTIC_HASHING=1
# Built from this package, raftctl has the application's traits and its release of swift-raft.
RUN sed -i '/"swift-raft"/s|path: "[^"]*"|path: "/swift-raft"|' Package.swift \
  && mkdir /out && for product in webhooks raftctl; do \
    swift build -c release --scratch-path /build --static-swift-stdlib --product $product \
    && strip --strip-debug -o /out/$product /build/release/$product || exit; done

FROM docker.io/library/debian:bookworm-slim
# The program sends with libcurl4, even in a static build. It and rclone need ca-certificates for HTTPS.
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates curl libcurl4 libsqlite3-0 libssl3 rclone tini \
  && rm -rf /var/lib/apt/lists/* \
  && install -d -o 10001 -g 10001 /var/lib/webhooks /backups /backups/files /tls /tls/members /tls/client-admin
COPY --from=build /out/ /usr/local/bin/
USER 10001:10001
# The data lies below the mount point, so that a corrupt directory can be renamed.
VOLUME /var/lib/webhooks
# [::] means all addresses of IPv6 and IPv4, also on a machine without IPv6.
ENV RAFT_DIRECTORY=/var/lib/webhooks/data \
  RAFT_ADDRESS=[::]:7200 \
  RAFT_PROBE_ADDRESS=[::]:9200 \
  RAFT_TLS=/tls/members \
  RAFT_ALLOW_OPERATORS=true \
  RAFTCTL_ADDR=127.0.0.1:7200 \
  RAFTCTL_TLS=/tls/client-admin
EXPOSE 7200 8200 9200
# The kernel drops the signals that process 1 does not handle, such as a SIGTERM during the start.
ENTRYPOINT ["tini", "--"]
# At this address the API needs the variable API_TOKEN. That is a secret, so do not set it in the image.
CMD ["webhooks", "[::]:8200"]
