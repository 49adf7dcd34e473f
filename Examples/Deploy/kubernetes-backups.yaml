# A volume for scheduled backups, which all pods share. Its storage must not fail with the servers' disks.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: raft-kv-backups }
spec:
  accessModes: [ReadWriteMany]
  resources: { requests: { storage: 25Gi } }
