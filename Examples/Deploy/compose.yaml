name: raft-kv

x-options: &options
  RAFT_KV_PEERS: kv1:22001,kv2:22001,kv3:22001
  RAFT_KV_CLUSTER_NAME: ${COMPOSE_PROJECT_NAME}
  RAFT_KV_FORWARD_WRITES: "true"
  RAFT_KV_ALLOW_OPERATORS: "true"

# No depends_on: no server is ready until all three run.
x-server: &server
  build: { context: ../.., dockerfile: Examples/Deploy/Dockerfile }
  # With this file, the servers back up to a bucket; see backups.env.example.
  env_file: [{ path: backups.env, required: false }]
  read_only: true
  restart: unless-stopped
  stop_grace_period: 60s
  healthcheck:
    test: [CMD, curl, -fsS, --noproxy, "*", "http://127.0.0.1:21001/readyz"]
    interval: 5s
    start_period: 60s

services:
  kv1:
    <<: *server
    environment:
      <<: *options
      RAFT_KV_ADVERTISE_API_ADDR: kv1:21001
      RAFT_KV_ADVERTISE_RAFT_ADDR: kv1:22001
    ports: ["127.0.0.1:21001:21001"]
    volumes: ["kv1:/var/lib/raft-kv", "backups1:/var/lib/raft-kv-backups"]
  kv2:
    <<: *server
    environment:
      <<: *options
      RAFT_KV_ADVERTISE_API_ADDR: kv2:21001
      RAFT_KV_ADVERTISE_RAFT_ADDR: kv2:22001
    ports: ["127.0.0.1:21002:21001"]
    volumes: ["kv2:/var/lib/raft-kv", "backups2:/var/lib/raft-kv-backups"]
  kv3:
    <<: *server
    environment:
      <<: *options
      RAFT_KV_ADVERTISE_API_ADDR: kv3:21001
      RAFT_KV_ADVERTISE_RAFT_ADDR: kv3:22001
    ports: ["127.0.0.1:21003:21001"]
    volumes: ["kv3:/var/lib/raft-kv", "backups3:/var/lib/raft-kv-backups"]

volumes: { kv1: {}, kv2: {}, kv3: {}, backups1: {}, backups2: {}, backups3: {} }
