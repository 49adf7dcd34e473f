#!/usr/bin/env bash
# Functions for the checks that run servers; source this file.
#
# It creates the directory $work, and the array `pids` with the process of each server by its ID. When the
# script exits, its background jobs are ended and the directory is removed. The script sets `api_base` and
# `raft_base`; a server listens at these ports plus its ID.
work=$(mktemp -d)
pids=()

clean_up() {
  # shellcheck disable=SC2046 # Each process ID is a word.
  kill $(jobs -pr) 2> /dev/null || true
  wait
  rm -rf "$work"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# fail MESSAGE: exits with the message and the end of each log.
fail() {
  echo "FAILED: $1" >&2
  grep -a 'Fatal error' "$work"/*.log >&2 2> /dev/null || true
  tail -v -n 10 "$work"/*.log >&2 2> /dev/null || true
  exit 1
}

# await SECONDS WHAT COMMAND…: repeats a command until it succeeds. A background job can end the wait by
# writing a reason to the file "failure".
await() {
  local end=$((SECONDS + $1)) what=$2
  shift 2
  until "$@"; do
    [ "$SECONDS" -lt "$end" ] || fail "timeout while waiting for $what"
    [ ! -e "$work/failure" ] || fail "$(cat "$work/failure")"
    sleep 0.1
  done
}

api() { echo "127.0.0.1:$((${api_base:?} + $1))"; }
raft() { echo "127.0.0.1:$((${raft_base:?} + $1))"; }

# ask ID PATH [OPTION…]: sends a request with these options of curl, and prints the response.
ask() { curl --silent --noproxy '*' --max-time "${request_timeout:-10}" "http://$(api "$1")$2" "${@:3}"; }

# spawn ID COMMAND…: runs a server in the background, with its output in ID.out and its log in ID.log.
spawn() {
  : > "$work/$1.out"
  "${@:2}" > "$work/$1.out" 2>> "$work/$1.log" &
  pids[$1]=$!
}

# launch ID PROGRAM [OPTION…]: spawns raft-kv or sensor-fleet.
launch() {
  spawn "$1" "$2" serve --id "$1" --api-addr "$(api "$1")" --raft-addr "$(raft "$1")" \
    --data "$work/data-$1" --parent $$ "${@:3}"
}

# A server writes one line as soon as it listens; none if it cannot start.
is_ready_or_ended() { [ -s "$work/$1.out" ] || ! kill -0 "${pids[$1]}" 2> /dev/null; }

# start ID PROGRAM [OPTION…]: launches a server and waits until it listens, so that nothing is sent to
# another process that has its port.
start() {
  launch "$@"
  await 120 "server $1 to start" is_ready_or_ended "$1"
  [ -s "$work/$1.out" ] || fail "server $1 does not start as $2"
}

# stop ID…: sends SIGTERM to one server after the other; each must still run, and end with status 0.
stop() {
  local id
  for id in "$@"; do
    kill "${pids[id]}" || fail "server $id has exited by itself"
    wait "${pids[id]}" || fail "server $id ended with status $?"
    unset "pids[id]"
  done
}
