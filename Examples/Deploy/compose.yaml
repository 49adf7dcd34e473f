# Three servers on one machine: docker compose up -d --wait
name: raft-kv

x-build: &build { context: ../.., dockerfile: Examples/Deploy/Dockerfile }

x-options: &options
  RAFT_KV_PEERS: kv1:22001,kv2:22001,kv3:22001
  RAFT_KV_CLUSTER_NAME: ${COMPOSE_PROJECT_NAME}
  RAFT_KV_TLS: /tls/members
  RAFT_KV_TLS_NAMES: dns
  RAFT_KV_TLS_MEMBERS: kv1,kv2,kv3
  RAFT_KV_FORWARD_WRITES: "true"
  RAFT_KV_ALLOW_OPERATORS: "true"
  RAFTCTL_TLS: /tls/client-admin

x-volumes: [&members "members:/tls/members:ro", &operator "operator:/tls/client-admin:ro"]

x-server: &server
  build: *build
  # With this file, the servers back up to a bucket; see backups.env.example.
  env_file: [{ path: backups.env, required: false }]
  read_only: true
  restart: unless-stopped
  stop_grace_period: 60s
  # The servers do not depend on each other, since none is ready until all three run.
  depends_on: { certificates: { condition: service_completed_successfully } }
  healthcheck:
    test: [CMD, curl, -fsS, --noproxy, "*", --cacert, /tls/members/ca.crt, "https://127.0.0.1:21001/readyz"]
    interval: 5s
    start_period: 60s

services:
  # Makes the certificates, or renews them. Only this container sees the key of the authority.
  certificates:
    build: *build
    entrypoint: [raftctl]
    command: certificates make /tls --cluster raft-kv --clients admin,app --shared kv1,kv2,kv3,127.0.0.1
    volumes: ["authority:/tls", "members:/tls/members", "operator:/tls/client-admin"]
  kv1:
    <<: *server
    environment:
      <<: *options
      RAFT_KV_ADVERTISE_API_ADDR: kv1:21001
      RAFT_KV_ADVERTISE_RAFT_ADDR: kv1:22001
    ports: ["127.0.0.1:21001:21001"]
    volumes: ["kv1:/var/lib/raft-kv", "backups1:/var/lib/raft-kv-backups", *members, *operator]
  kv2:
    <<: *server
    environment:
      <<: *options
      RAFT_KV_ADVERTISE_API_ADDR: kv2:21001
      RAFT_KV_ADVERTISE_RAFT_ADDR: kv2:22001
    ports: ["127.0.0.1:21002:21001"]
    volumes: ["kv2:/var/lib/raft-kv", "backups2:/var/lib/raft-kv-backups", *members, *operator]
  kv3:
    <<: *server
    environment:
      <<: *options
      RAFT_KV_ADVERTISE_API_ADDR: kv3:21001
      RAFT_KV_ADVERTISE_RAFT_ADDR: kv3:22001
    ports: ["127.0.0.1:21003:21001"]
    volumes: ["kv3:/var/lib/raft-kv", "backups3:/var/lib/raft-kv-backups", *members, *operator]

volumes:
  kv1: {}
  kv2: {}
  kv3: {}
  backups1: {}
  backups2: {}
  backups3: {}
  authority: {}
  members: {}
  operator: {}
