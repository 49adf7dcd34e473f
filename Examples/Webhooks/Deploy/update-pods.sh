#!/usr/bin/env bash
# Replaces the pods of kubernetes.yaml that do not have the current template, one at a time, and each only
# when the cluster can spare it. It may be interrupted and run again. Needs kubectl and jq.
# Usage: update-pods.sh [NAMESPACE]
set -euo pipefail
name=${STATEFULSET:-webhooks}
namespace=${1:-$(kubectl get statefulset "$name" -o 'jsonpath={.metadata.namespace}')}
k() { kubectl --namespace "$namespace" "$@"; }
field() { k get statefulset "$name" -o "jsonpath={$1}"; }

# Prints the pods with an earlier template in their order, once the controller has seen the current one.
outdated() {
  until [ "$(field .status.observedGeneration)" = "$(field .metadata.generation)" ]; do sleep 1; done
  k get pods -l "app=$name,controller-revision-hash!=$(field .status.updateRevision)" \
    -o 'jsonpath={.items[*].metadata.name}' | tr ' ' '\n' | sort -V
}

# The disruption budget counts only pods, so the cluster is asked too: it also knows voters that have none.
# The budget alone decides about a pod that is not ready, and while a release without `can-stop` responds.
can_stop() {
  local address id response
  [ "$(k get pod "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')" != False ] || return 0
  address=127.0.0.1:$(k get pod "$1" -o 'jsonpath={.spec.containers[*].ports[?(@.name=="raft")].containerPort}')
  # The status fails if any server has a problem, but it still has this server's ID.
  response=$(k exec "$1" -- raftctl status "$address" --format json) || true
  id=$(jq -r --arg address "$address" '.nodes[] | select(.raft_addr == $address).id // empty' <<< "$response")
  [ -n "$id" ] || { echo "$1: no status: $(jq -r '.nodes[].error // empty' <<< "$response")" && return 1; }
  response=$(k exec "$1" -- raftctl can-stop "$id" "$address" 2>&1) && return
  echo "$1: $response"
  [[ $response == *"unknown subcommand"* || $response == *"older release"* ]]
}

# Unlike a deletion, an eviction obeys the disruption budget.
evict() {
  can_stop "$1" &&
    echo '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"'"$1"'"}}' |
    k create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f - > /dev/null
}

# Whether a pod is from before the StatefulSet got one of its claims. The controller then recreates no later pod.
lacks_claim() {
  local claim claims
  claims=$(k get pod "$1" -o 'jsonpath={.spec.volumes[*].persistentVolumeClaim.claimName}')
  for claim in $(field '.spec.volumeClaimTemplates[*].metadata.name'); do
    [[ " $claims " == *" $claim-$1 "* ]] || return 0
  done
  return 1
}

while pods=$(outdated) || exit; [ -n "$pods" ]; do
  for pod in $pods; do
    uid=$(k get pod "$pod" -o 'jsonpath={.metadata.uid}') || break
    if ! evict "$pod"; then
      if lacks_claim "$pod"; then break; fi
      continue
    fi
    echo "$pod is evicted"
    while [ "$(k get pod "$pod" --ignore-not-found -o 'jsonpath={.metadata.uid}')" = "$uid" ]; do sleep 1; done
    break
  done
  sleep 2
done
until k get statefulset "$name" -o json |
  jq '.spec.replicas as $all | .status | .updatedReplicas == $all and .readyReplicas == $all' | grep true > /dev/null; do
  sleep 2
done
echo "all pods are updated and ready"
