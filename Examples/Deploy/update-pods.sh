#!/bin/sh
# Replaces the pods of raft-kv that do not have the current template. Usage: update-pods.sh [NAMESPACE]
STATEFULSET=raft-kv exec "$(dirname "$0")/../Webhooks/Deploy/update-pods.sh" "$@"
