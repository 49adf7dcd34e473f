# Lets the leader write a backup to the volume of kubernetes-backups.yaml each hour, and keeps 24.
spec:
  template:
    spec:
      volumes: [{ name: backups, persistentVolumeClaim: { claimName: raft-kv-backups } }]
      containers:
        - name: raft-kv
          env:
            - { name: RAFT_KV_BACKUP_DIR, value: /backups }
            - { name: RAFT_KV_BACKUP_INTERVAL, value: "3600" }
            - { name: RAFT_KV_BACKUPS_KEPT, value: "24" }
          volumeMounts: [{ name: backups, mountPath: /backups }]
