// One server of the rows of libraft in `raft-bench embedded`; it takes the options of `raft-bench serve-embedded`.
//
//   cc -O2 .ci/programs/libraft.c -o libraft -lraft -luv
//
// It shows libraft, the C library under dqlite, at its best: commands are raw bytes, and snapshots are
// uncompressed and as rare as those of a RaftServer. In the row libraft, all writes in flight are one call of
// raft_apply; in libraft-calls, each write is a call of its own.
#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>

static struct raft node;
static char **arguments;
static size_t clients, keys, command_size;
// The last command of each key, which is its first word.
static uint64_t **table;
static size_t slots, filled;
static uint64_t sent, applied, start, end, *latencies;
static size_t calls, capacity;
// How many writes each call has.
static size_t call_size;
// When each call in flight has begun, by its number; libraft applies them in their order.
static uint64_t *call_starts;

static char *option(const char *name) {
  for (char **word = arguments; word[0] && word[1]; word++) {
    if (strcmp(word[0], name) == 0) return word[1];
  }
  fprintf(stderr, "%s is missing\n", name);
  exit(64);
}

static void check(int status) {
  if (status == 0) return;
  fprintf(stderr, "%s: %s\n", raft_strerror(status), raft_errmsg(&node));
  exit(1);
}

// MARK: The state machine

static void store(const uint64_t *command) {
  size_t slot = (*command * 0x9E3779B97F4A7C15 >> 32) % slots;
  while (table[slot] && *table[slot] != *command) slot = (slot + 1) % slots;
  if (!table[slot]) {
    table[slot] = malloc(command_size);
    filled++;
  }
  memcpy(table[slot], command, command_size);
}

static int apply(struct raft_fsm *machine, const struct raft_buffer *command, void **result) {
  store(command->base);
  applied++;
  *result = NULL;
  return 0;
}

// The next snapshot is due when the log has 16 MiB, and twice the size of the state.
static void plan_snapshot(void) {
  size_t bytes = 2 * filled * command_size;
  raft_set_snapshot_threshold(&node, (bytes > 16 << 20 ? bytes : 16 << 20) / (command_size + 32));
}

static int snapshot(struct raft_fsm *machine, struct raft_buffer *buffers[], unsigned *count) {
  char *copy = raft_malloc(filled * command_size);
  size_t length = 0;
  for (size_t slot = 0; slot < slots; slot++) {
    if (!table[slot]) continue;
    memcpy(copy + length, table[slot], command_size);
    length += command_size;
  }
  *buffers = raft_malloc(sizeof **buffers);
  **buffers = (struct raft_buffer){copy, length};
  *count = 1;
  plan_snapshot();
  return 0;
}

static int restore(struct raft_fsm *machine, struct raft_buffer *content) {
  for (size_t at = 0; at < content->len; at += command_size) store((uint64_t *)content->base + at / 8);
  raft_free(content->base);
  return 0;
}

// MARK: The load

static int compare(const void *left, const void *right) {
  uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
  return (a > b) - (a < b);
}

static void report(uint64_t now) {
  qsort(latencies, calls, sizeof *latencies, compare);
  printf("writes %f, writesPerSecond %f, p50Microseconds %f, p99Microseconds %f, longestMicroseconds %f\n",
         (double)applied, applied * 1e9 / (now - start), latencies[calls / 2] / 1e3,
         latencies[calls * 99 / 100] / 1e3, latencies[calls - 1] / 1e3);
}

static void finish(struct raft_apply *request, int status, void *result) {
  check(status);
  free(request);
}

// Runs after each turn of the loop, and replaces each call that is applied by a new one.
static void write_next(uv_check_t *handle) {
  uint64_t now = uv_hrtime();
  for (; (calls + 1) * call_size <= applied; calls++) {
    if (calls == capacity) latencies = realloc(latencies, (capacity += 1 << 16) * sizeof *latencies);
    latencies[calls] = now - call_starts[calls % clients];
  }
  if (now >= end && calls > 0) {
    uv_check_stop(handle);
    report(now);
    return;
  }
  while (sent + call_size <= applied + clients) {
    call_starts[sent / call_size % clients] = now;
    struct raft_buffer commands[call_size];
    for (size_t index = 0; index < call_size; index++) {
      uint64_t *command = memset(raft_malloc(command_size), 'x', command_size);
      *command = sent++ % keys;
      commands[index] = (struct raft_buffer){command, command_size};
    }
    check(raft_apply(&node, malloc(sizeof(struct raft_apply)), commands, call_size, finish));
  }
}

static void begin(struct raft_barrier *barrier, int status) {
  static uv_check_t handle;
  check(status);
  puts("start");
  start = uv_hrtime();
  end = start + atoll(option("--seconds")) * 1000000000;
  uv_check_init(uv_default_loop(), &handle);
  uv_check_start(&handle, write_next);
}

static void await_leadership(uv_timer_t *timer) {
  static struct raft_barrier barrier;
  if (raft_state(&node) != RAFT_LEADER) return;
  uv_timer_stop(timer);
  check(raft_barrier(&node, &barrier, begin));
}

int main(int count, char **words) {
  arguments = words;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  signal(SIGPIPE, SIG_IGN);
  setlinebuf(stdout);
  int id = atoi(option("--id")), peers = 0;
  clients = atol(option("--clients"));
  call_size = strcmp(option("--call"), "libraft-calls") == 0 ? 1 : clients;
  call_starts = calloc(clients, sizeof *call_starts);
  keys = atol(option("--keys"));
  // libraft takes only multiples of eight bytes.
  command_size = 8 + (atol(option("--value-bytes")) + 7) / 8 * 8;
  slots = 2 * keys + 1;
  table = calloc(slots, sizeof *table);

  struct raft_configuration members;
  const char *address = "";
  raft_configuration_init(&members);
  for (char *peer = strtok(option("--peers"), ","); peer; peer = strtok(NULL, ",")) {
    check(raft_configuration_add(&members, ++peers, peer, RAFT_VOTER));
    if (peers == id) address = peer;
  }
  static struct raft_uv_transport transport;
  static struct raft_io io;
  static struct raft_fsm machine = {.version = 1, .apply = apply, .snapshot = snapshot, .restore = restore};
  static uv_timer_t timer;
  mkdir(option("--data"), 0700);
  check(raft_uv_tcp_init(&transport, uv_default_loop()));
  check(raft_uv_init(&io, uv_default_loop(), option("--data"), &transport));
  check(raft_uv_set_snapshot_compression(&io, false));
  check(raft_init(&node, &io, &machine, id, address));
  check(raft_bootstrap(&node, &members));
  // So that the first server leads.
  raft_set_election_timeout(&node, id == 1 ? 1500 : 30000);
  raft_set_snapshot_trailing(&node, 10000);
  plan_snapshot();
  check(raft_start(&node));
  uv_timer_init(uv_default_loop(), &timer);
  if (id == 1) uv_timer_start(&timer, await_leadership, 50, 50);
  return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
