# Three servers on one machine. Build the image, and write api.env and bucket.env first.
# Then run: docker compose up -d --wait
name: webhooks

x-image: &image ${IMAGE:-webhooks:1}

x-options: &options
  # The only receivers of messages, as HOST or HOST:PORT with commas. Without this line, none is allowed.
  ALLOWED_RECEIVERS: 127.0.0.1:9000
  RAFT_PEERS: server1:7200,server2:7200,server3:7200
  RAFT_CLUSTER_NAME: ${COMPOSE_PROJECT_NAME}
  RAFT_TLS_MEMBERS: server1,server2,server3
  # A new volume gets this directory from the image.
  RAFT_BACKUP_DIRECTORY: /backups/files
  RAFT_BACKUP_LOG_INTERVAL: 10s
  RAFT_BACKUP_LOG_RETENTION: 7d
  RAFT_BACKUP_DAILY_RETENTION: 30d
  RAFT_BACKUP_COMMAND: >-
    nice rclone copy %d backups: --files-from-raw -
    --no-check-dest --s3-no-head-object
    --retries 1 --low-level-retries 2 --contimeout 5s --timeout 30s

x-volumes: [&members "members:/tls/members:ro", &operator "operator:/tls/client-admin:ro"]

x-server: &server
  image: *image
  # api.env sets API_TOKEN, which clients of the API must send.
  env_file: [api.env, bucket.env]
  read_only: true
  tmpfs: [/tmp]
  restart: unless-stopped
  stop_grace_period: 60s
  # The servers do not depend on each other, since none is ready until all three run.
  depends_on: { certificates: { condition: service_completed_successfully } }
  healthcheck:
    test: [CMD, curl, -fsS, --noproxy, "*", "http://127.0.0.1:9200/readyz"]
    interval: 5s
    start_period: 60s

services:
  # Makes the certificates, or renews them. Only this container sees the key of the authority.
  certificates:
    image: *image
    command: raftctl certificates make /tls --cluster webhooks --clients admin --shared server1,server2,server3,127.0.0.1
    volumes: ["authority:/tls", "members:/tls/members", "operator:/tls/client-admin"]
  server1:
    <<: *server
    environment: { <<: *options, RAFT_ADVERTISED_ADDRESS: "server1:7200" }
    ports: ["127.0.0.1:8201:8200", "127.0.0.1:9201:9200"]
    volumes: ["data1:/var/lib/webhooks", "backups1:/backups", *members, *operator]
  server2:
    <<: *server
    environment: { <<: *options, RAFT_ADVERTISED_ADDRESS: "server2:7200" }
    ports: ["127.0.0.1:8202:8200", "127.0.0.1:9202:9200"]
    volumes: ["data2:/var/lib/webhooks", "backups2:/backups", *members, *operator]
  server3:
    <<: *server
    environment: { <<: *options, RAFT_ADVERTISED_ADDRESS: "server3:7200" }
    ports: ["127.0.0.1:8203:8200", "127.0.0.1:9203:9200"]
    volumes: ["data3:/var/lib/webhooks", "backups3:/backups", *members, *operator]

volumes:
  data1: {}
  data2: {}
  data3: {}
  backups1: {}
  backups2: {}
  backups3: {}
  authority: {}
  members: {}
  operator: {}
