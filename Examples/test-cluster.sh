#!/bin/sh
# Forms a cluster of three servers with curl alone, and checks every response.
#
#   Examples/test-cluster.sh              builds raft-kv and uses ports 21001-3 and 22001-3
#   RAFT_KV=path/to/raft-kv ...           uses this program
#   API_BASE=31000 RAFT_BASE=32000 ...    uses ports 31001-3 and 32001-3
#   API_BASE=0 RAFT_BASE=0 ...            uses any free ports
#
# Exit status: 0 if every response was right, else 1 with what differed.

set -eu
# The servers take no options from the environment.
for name in $(env | sed -n 's/^\(RAFT_KV_[A-Z_]*\)=.*/\1/p'); do unset "$name"; done

api_base=${API_BASE:-21000}
raft_base=${RAFT_BASE:-22000}
servers=''
directory=$(mktemp -d)

clean_up() {
  status=$?
  trap - EXIT
  for server in $servers; do
    kill "$server" 2>/dev/null || true
  done
  for server in $servers; do
    wait "$server" 2>/dev/null || true
  done
  rm -rf "$directory"
  exit "$status"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

fail() {
  echo "FAILED: $1" >&2
  for id in 1 2 3; do
    if [ -s "$directory/n$id.log" ]; then
      echo "--- server $id wrote:" >&2
      tail -n 5 "$directory/n$id.log" >&2
    fi
  done
  exit 1
}

# port BASE ID: the port to ask for.
port() {
  if [ "$1" -eq 0 ]; then echo 0; else echo $(($1 + $2)); fi
}

# api ID, raft ID: the real addresses of a server.
api() { eval "echo \"\$api$1\""; }
raft() { eval "echo \"\$raft$1\""; }

# member NAME LINE: the text under a name in a line of JSON.
member() {
  text=${2#*"\"$1\":\""}
  echo "${text%%\"*}"
}

# rpc ID PATH [BODY]: sets $response to the body of the response and $code to its status.
rpc() {
  url="http://$(api "$1")$2"
  if [ $# -ge 3 ]; then
    set -- "$url" -H 'Content-Type: application/json' --data-binary "$3"
  else
    set -- "$url"
  fi
  response=$(curl --silent --show-error --max-time 60 --write-out '\n%{http_code}' "$@") ||
    fail "no response from $url"
  code=${response##*
}
  response=${response%
*}
}

# expect PATTERN: the last response is 200 and matches a pattern of the shell as a whole.
expect() {
  expect_code 200
  # The pattern is meant to be one.
  # shellcheck disable=SC2254
  case $response in
  $1) echo "  $response" | cut -c 1-160 ;;
  *) fail "expected $1
   found $response" ;;
  esac
}

expect_code() {
  [ "$code" = "$1" ] || fail "expected status $1, found $code: $response"
}

# await PATTERN ID PATH [BODY]: asks until the response matches, for five seconds at most.
await() {
  pattern=$1
  shift
  end=$(($(date +%s) + 5))
  while :; do
    rpc "$@"
    # shellcheck disable=SC2254
    case $response in
    $pattern) break ;;
    esac
    [ "$(date +%s)" -lt "$end" ] || break
    sleep 0.1
  done
  expect "$pattern"
}

program=${RAFT_KV:-}
if [ -z "$program" ]; then
  cd "$(dirname "$0")/.."
  echo 'Build raft-kv'
  swift build --product raft-kv >&2
  program=$(swift build --show-bin-path)/raft-kv
fi

echo 'Start three servers that belong to no cluster'
for id in 1 2 3; do
  mkfifo "$directory/ready$id"
  "$program" serve --id "$id" --data "$directory/n$id" \
    --api-addr "127.0.0.1:$(port "$api_base" "$id")" \
    --raft-addr "127.0.0.1:$(port "$raft_base" "$id")" \
    >"$directory/ready$id" 2>"$directory/n$id.log" &
  servers="$servers $!"
  # The server writes one line as soon as it responds; none if it cannot start.
  ready=''
  read -r ready <"$directory/ready$id" || true
  [ -n "$ready" ] || fail "server $id did not start"
  eval "api$id=$(member api_addr "$ready")"
  eval "raft$id=$(member raft_addr "$ready")"
  echo "  $ready"
done

log_id='{"leader_id":{"term":*,"node_id":1},"index":*}'
node() { echo "{\"raft_addr\":\"$(raft "$1")\",\"data\":\"$(api "$1")\"*}"; }
learner() {
  echo "{\"node_id\":$1,\"api_addr\":\"$(api "$1")\",\"raft_addr\":\"$(raft "$1")\"}"
}

echo 'Make server 1 a cluster of its own'
rpc 1 /init '[]'
expect '{"Ok":null}'

echo 'Doing it twice is rejected'
rpc 1 /init '[]'
expect '{"Err":{"NotAllowed":{"last_log_id":*,"vote":{"leader_id":*}}}}'

echo 'Server 1 leads'
await '{"Ok":{"running_state":{"Ok":null},"id":1,*"state":"Leader","current_leader":1,*}}' 1 /metrics

echo 'Add servers 2 and 3 as learners'
rpc 1 /add-learner "$(learner 2)"
expect "{\"Ok\":{\"log_id\":$log_id,\"data\":{\"value\":null},\"membership\":{\"configs\":\[\[1\]\],\"nodes\":{\"1\":*,\"2\":$(node 2)*}}}"
rpc 1 /add-learner "$(learner 3)"
expect "{\"Ok\":{\"log_id\":$log_id,\"data\":{\"value\":null},\"membership\":{\"configs\":\[\[1\]\],\"nodes\":{\"1\":*,\"2\":*,\"3\":$(node 3)*}}}"

echo 'A learner can read'
await '{"Ok":{"value":null}}' 3 /read '"foo"'

echo 'Make all three voters'
rpc 1 /change-membership '[1, 2, 3]'
expect "{\"Ok\":{\"log_id\":$log_id,\"data\":{\"value\":null},\"membership\":{\"configs\":\[\[1,2,3\]\],\"nodes\":*}}}"

echo 'A server that is not a member cannot vote'
rpc 1 /change-membership '[1, 2, 3, 4]'
expect '{"Err":{"ChangeMembershipError":{"LearnerNotFound":{"node_id":4}}}}'

echo 'All three know it'
for id in 1 2 3; do
  await "{\"Ok\":{*\"id\":$id,*\"current_leader\":1,*\"membership_config\":{\"log_id\":$log_id,\"membership\":{\"configs\":\[\[1,2,3\]\],*}}" "$id" /metrics
done
rpc 2 /list-nodes
expect "{\"Ok\":{\"1\":$(node 1),\"2\":$(node 2),\"3\":$(node 3)}}"

echo 'Write on the leader'
rpc 1 /write '{"Set":{"key":"foo","value":"bar"}}'
expect "{\"Ok\":{\"log_id\":$log_id,\"data\":{\"value\":{\"value\":\"bar\",\"version\":*}},\"membership\":null}}"
version=${response##*\"version\":}
version=${version%%\}*}

echo 'A follower names the leader instead'
rpc 2 /write '{"Set":{"key":"foo","value":"baz"}}'
expect "{\"Err\":{\"ForwardToLeader\":{\"leader_id\":1,\"leader_node\":$(node 1)}}}"

echo 'Read on all three'
for id in 1 2 3; do
  for route in /read /local_read; do
    rpc "$id" "$route" '"foo"'
    expect "{\"Ok\":{\"value\":{\"value\":\"bar\",\"version\":$version}}}"
  done
done

echo 'Read by the other routes: on the leader, and on followers that ask it'
rpc 1 /linearizable_read '"foo"'
expect "{\"Ok\":{\"value\":{\"value\":\"bar\",\"version\":$version}}}"
rpc 3 /linearizable_read '"foo"'
expect '{"Err":{"ForwardToLeader":{"leader_id":1,*}}}'
rpc 3 /follower_read '"foo"'
expect "{\"Ok\":{\"value\":{\"value\":\"bar\",\"version\":$version}}}"
rpc 1 /get_linearizer
expect "{\"Ok\":{\"node_id\":1,\"read_log_id\":$log_id,\"applied\":$log_id}}"

echo 'Compare and set: once with the version, once with an old one'
rpc 1 /write "{\"CompareAndSet\":{\"key\":\"foo\",\"expected_version\":$version,\"value\":\"new\"}}"
expect "{\"Ok\":{*\"data\":{\"value\":{\"value\":\"new\",\"version\":*}},*}}"
rpc 1 /write "{\"CompareAndSet\":{\"key\":\"foo\",\"expected_version\":$version,\"value\":\"late\"}}"
expect '{"Ok":{*"data":{"value":null},*}}'
rpc 2 /follower_read '"foo"'
expect '{"Ok":{"value":{"value":"new","version":*}}}'

echo 'Nonsense is rejected'
rpc 1 /write '{"Set":'
expect_code 400
rpc 1 /no-such-route
expect_code 404
[ "$response" = 'not found' ] || fail "expected 'not found', found '$response'"

echo 'Every response was right.'
