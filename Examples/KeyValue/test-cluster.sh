#!/usr/bin/env bash
# Three processes form a cluster. Then its leader is killed, one node loses its directory and is refilled
# from a snapshot, and all are killed at once. No acknowledged write may be lost.
# Usage: test-cluster.sh PROGRAM
set -euo pipefail
# On loopback, the API needs no token.
unset API_TOKEN
program=$(realpath "$1")
data=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2> /dev/null; wait 2> /dev/null; rm -rf "$data"' EXIT

start() {
  "$program" "$1" "127.0.0.1:2430$1" "127.0.0.1:2440$1" "$data/$1" 2>> "$data/$1.log" &
  pids[$1]=$!
  request "$1" GET status > /dev/null
}

crash() {
  kill -9 "${pids[$1]}"
  wait "${pids[$1]}" 2> /dev/null || true
}

# Usage: request NODES METHOD PATH [BODY]; tries those nodes until one succeeds, and prints its response.
request() {
  local end=$((SECONDS + 60)) node
  while [ "$SECONDS" -lt "$end" ]; do
    for node in $1; do
      curl -sf --noproxy '*' -m 20 -X "$2" ${4:+-d "$4"} "http://127.0.0.1:2440$node/$3" && return
    done
    sleep 0.1
  done
  tail -n 20 "$data"/*.log >&2
  echo "$2 /$3 fails at the nodes $1" >&2
  return 1
}

write() {
  for number in $(seq "$1" "$2"); do request "1 2 3" PUT "keys/k$number" "v$number" > /dev/null; done
  written=$2
}

# Each of these nodes has every key.
check() {
  for node in "$@"; do
    for number in $(seq "$written"); do
      [ "$(request "$node" GET "keys/k$number")" = "v$number" ]
    done
  done
}

for node in 1 2 3; do start $node; done
request 1 POST init
for node in 2 3; do request "1 2 3" PUT learners/$node 127.0.0.1:2430$node; done
for node in 2 3; do request "1 2 3" PUT voters/$node 127.0.0.1:2430$node; done
write 1 20

echo "node 1 is killed"
crash 1
write 21 250
start 1
check 1

echo "node 3 loses its directory"
crash 3
rm -r "$data/3" "$data/3.log"
start 3
request "1 2" PUT voters/3 127.0.0.1:24303
grep 'snapshot installed' "$data/3.log"
write 251 260

echo "all nodes are killed"
for node in 1 2 3; do crash $node; done
for node in 1 2 3; do start $node; done
check 1 2 3
echo "all $written keys are on all nodes"
