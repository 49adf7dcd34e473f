# Needs the secrets raft-kv-members and raft-kv-operator. docs/operating/deploying.md makes them.
---
# For clients: the ready servers.
apiVersion: v1
kind: Service
metadata: { name: raft-kv }
spec:
  selector: { app: raft-kv }
  ports: [{ name: api, port: 21001 }]
---
# The names of the pods. They must resolve before a pod is ready, since readiness needs a leader.
apiVersion: v1
kind: Service
metadata: { name: raft-kv-peers }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: raft-kv }
  ports: [{ name: api, port: 21001 }, { name: raft, port: 22001 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: raft-kv }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: raft-kv } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: raft-kv }
spec:
  serviceName: raft-kv-peers
  replicas: 3
  # No pod is ready until all three run.
  podManagementPolicy: Parallel
  # A rolling update of parallel pods deletes a healthy one while another is not ready. Use update-pods.sh.
  updateStrategy: { type: OnDelete }
  # With Delete, scaling to zero would destroy the cluster.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector: { matchLabels: { app: raft-kv } }
  template:
    metadata: { labels: { app: raft-kv } }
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
          labelSelector: { matchLabels: { app: raft-kv } }
      initContainers:
        # Creates the directory of the backups. For a restore, it fetches the backup that RESTORE_FROM names.
        - name: prepare
          image: registry.example/raft-kv:1
          command:
            - sh
            - -ec
            - |
              rm -rf /var/lib/raft-kv/restore
              # A server must also start on a full volume.
              mkdir -p /var/lib/raft-kv-backups/files || true
              [ -z "$RESTORE_FROM" ] || rclone copyto "$RESTORE_FROM" /var/lib/raft-kv/restore
          envFrom: [{ secretRef: { name: raft-kv-backups, optional: true } }]
          resources: { requests: { cpu: 250m, memory: 512Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/raft-kv }
            - { name: backups, mountPath: /var/lib/raft-kv-backups }
      containers:
        - name: raft-kv
          image: registry.example/raft-kv:1
          args:
            - serve
            - --advertise-api-addr=$(POD).$(DOMAIN):21001
            - --advertise-raft-addr=$(POD).$(DOMAIN):22001
            - --peers=raft-kv-0.$(DOMAIN):22001,raft-kv-1.$(DOMAIN):22001,raft-kv-2.$(DOMAIN):22001
            - --cluster-name=$(NAMESPACE)-raft-kv
            - --tls=/tls/members
            - --tls-names=dns
            - --tls-members=*.$(DOMAIN)
            - --forward-writes
            - --allow-operators
            - --shutdown-delay=5000
            - --log-format=json
          # With this secret, the servers back up to a bucket; see backups.env.example.
          envFrom: [{ secretRef: { name: raft-kv-backups, optional: true } }]
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: "raft-kv-peers.$(NAMESPACE).svc" }
            - { name: RAFTCTL_TLS, value: /tls/client-admin }
          ports: [{ name: api, containerPort: 21001 }, { name: raft, containerPort: 22001 }]
          # The probes need no certificate.
          startupProbe: { httpGet: { path: /livez, port: api, scheme: HTTPS }, periodSeconds: 2, failureThreshold: 300 }
          livenessProbe: { httpGet: { path: /livez, port: api, scheme: HTTPS }, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /readyz, port: api, scheme: HTTPS }, periodSeconds: 2 }
          resources: { requests: { cpu: 250m, memory: 512Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/raft-kv }
            - { name: backups, mountPath: /var/lib/raft-kv-backups }
            - { name: members, mountPath: /tls/members, readOnly: true }
            - { name: operator, mountPath: /tls/client-admin, readOnly: true }
      volumes:
        - { name: members, secret: { secretName: raft-kv-members, defaultMode: 0440 } }
        - { name: operator, secret: { secretName: raft-kv-operator, defaultMode: 0440 } }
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
