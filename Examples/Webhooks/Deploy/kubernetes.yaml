# Needs the secrets webhooks-members, webhooks-operator, webhooks-api and webhooks-bucket.
# docs/operating/deploying.md in swift-raft makes them.
---
# For clients: the ready servers.
apiVersion: v1
kind: Service
metadata: { name: webhooks }
spec:
  selector: { app: webhooks }
  ports: [{ name: api, port: 8200 }]
---
# The names of the pods. They must resolve before a pod is ready, since readiness needs a leader.
apiVersion: v1
kind: Service
metadata: { name: webhooks-peers }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: webhooks }
  ports: [{ name: raft, port: 7200 }, { name: metrics, port: 9200 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: webhooks }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: webhooks } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: webhooks }
spec:
  serviceName: webhooks-peers
  replicas: 3
  # No pod is ready until all three run.
  podManagementPolicy: Parallel
  # A rolling update of parallel pods deletes a healthy one while another is not ready. Use update-pods.sh.
  updateStrategy: { type: OnDelete }
  # With Delete, scaling to zero would destroy the cluster.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector: { matchLabels: { app: webhooks } }
  template:
    metadata:
      labels: { app: webhooks }
      # The alert rules need one job for each cluster, so let Prometheus put the namespace and the app into `job`.
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "9200" }
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Nodes that cannot take these pods, such as the control plane, must not count as empty.
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app: webhooks } }
      initContainers:
        # Creates the directory of the backups. For a restore, it fetches the backup that RESTORE_FROM names.
        - name: prepare
          image: registry.example/webhooks:1
          command:
            - sh
            - -ec
            - |
              rm -rf /backups/restore
              mkdir -p /backups/files
              [ -z "$RESTORE_FROM" ] || rclone copyto "$RESTORE_FROM" /backups/restore
          envFrom: [{ secretRef: { name: webhooks-bucket } }]
          resources: { requests: { cpu: 250m, memory: 512Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts: [{ name: backups, mountPath: /backups }]
      containers:
        - name: webhooks
          image: registry.example/webhooks:1
          envFrom: [{ secretRef: { name: webhooks-bucket } }]
          env:
            - { name: API_TOKEN, valueFrom: { secretKeyRef: { name: webhooks-api, key: API_TOKEN } } }
            # The only receivers of messages, as HOST or HOST:PORT with commas. Without this line, none is allowed.
            - { name: ALLOWED_RECEIVERS, value: "127.0.0.1:9000" }
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: "webhooks-peers.$(NAMESPACE).svc" }
            - { name: RAFT_ADVERTISED_ADDRESS, value: "$(POD).$(DOMAIN):7200" }
            - name: RAFT_PEERS
              value: webhooks-0.$(DOMAIN):7200,webhooks-1.$(DOMAIN):7200,webhooks-2.$(DOMAIN):7200
            - { name: RAFT_CLUSTER_NAME, value: "$(NAMESPACE)-webhooks" }
            - { name: RAFT_TLS_MEMBERS, value: "*.$(DOMAIN)" }
            - { name: RAFT_BACKUP_DIRECTORY, value: /backups/files }
            - { name: RAFT_BACKUP_LOG_INTERVAL, value: 10s }
            - { name: RAFT_BACKUP_LOG_RETENTION, value: 7d }
            - { name: RAFT_BACKUP_DAILY_RETENTION, value: 30d }
            - name: RAFT_BACKUP_COMMAND
              value: >-
                nice rclone copy %d backups: --files-from-raw -
                --no-check-dest --s3-no-head-object
                --retries 1 --low-level-retries 2 --contimeout 5s --timeout 30s
            - { name: RAFT_SHUTDOWN_DELAY, value: 5s }
            - { name: RAFT_LOG_FORMAT, value: json }
          ports:
            - { name: raft, containerPort: 7200 }
            - { name: api, containerPort: 8200 }
            - { name: metrics, containerPort: 9200 }
          startupProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 2, failureThreshold: 300 }
          livenessProbe: { httpGet: { path: /livez, port: metrics }, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /readyz, port: metrics }, periodSeconds: 2 }
          resources: { requests: { cpu: 250m, memory: 512Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/webhooks }
            - { name: tmp, mountPath: /tmp }
            - { name: backups, mountPath: /backups }
            - { name: members, mountPath: /tls/members, readOnly: true }
            - { name: operator, mountPath: /tls/client-admin, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: members, secret: { secretName: webhooks-members, defaultMode: 0440 } }
        - { name: operator, secret: { secretName: webhooks-operator, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
    # On a volume of their own, the backups cannot fill that of the data.
    - metadata: { name: backups }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 25Gi } }
