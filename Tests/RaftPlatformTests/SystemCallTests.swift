import RaftConcurrency
import RaftPlatform
import Testing

/// Calls the body with an empty file, which has no name any more.
private func withFile(_ body: (Int32) throws -> Void) throws {
  var template = Array("/tmp/raft-platform-XXXXXX".utf8CString)
  let file = mkstemp(&template)
  try #require(file >= 0)
  defer { close(file) }
  unlink(template)
  try body(file)
}

@Suite("Calls that systems do differently")
struct SystemCallTests {
  @Test("Clocks go forward, and the one with suspended time is not behind")
  func clocks() {
    let monotonic = raft_monotonic_time()
    #expect(raft_boot_time() >= monotonic)
    #expect(raft_monotonic_time() >= monotonic)
    let date = time(nil)
    #expect(abs(Int(raft_wall_time() / 1_000_000_000) - date) <= 1)
  }

  @Test("Space is reserved as zeros, and what is there stays")
  func reserving() throws {
    try withFile { file in
      #expect(pwrite(file, "raft", 4, 0) == 4)
      #expect(raft_reserve(file, 10_000) == 0)
      #expect(raft_reserve(file, 5000) == 0)
      #expect(lseek(file, 0, SEEK_END) == 10_000)
      var bytes = [UInt8](repeating: 9, count: 8)
      #expect(pread(file, &bytes, 8, 0) == 8)
      #expect(bytes == Array("raft".utf8) + [0, 0, 0, 0])
    }
    #expect(raft_reserve(-1, 1) == EBADF)
  }

  @Test("A sync reports the result for its descriptor")
  func syncing() throws {
    try withFile { file in
      #expect(pwrite(file, "raft", 4, 0) == 4)
      #expect(raft_begin_writeback(file, 0, 4) == 0)
      #expect(raft_sync_file(file) == 0)
      raft_drop_cache(file)
    }
    let directory = open("/tmp", O_RDONLY | O_DIRECTORY)
    #expect(raft_sync_directory(directory) == 0)
    close(directory)
    #expect(raft_sync_file(-1) == -1 && errno == EBADF)
    #expect(raft_sync_directory(-1) == -1 && errno == EBADF)
  }

  @Test("The holder of a lock is known")
  func locks() throws {
    try withFile { file in
      #expect(flock(file, LOCK_EX) == 0)
      #expect(raft_holds_lock(file, getpid()))
      // No process has this number.
      #expect(!raft_holds_lock(file, .max))
    }
  }

  @Test("Sockets do not block, are closed in child processes, and end no process by a signal")
  func sockets() throws {
    let listener = raft_open_socket(AF_INET)
    defer { close(listener) }
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
    var size = socklen_t(MemoryLayout<sockaddr_in>.size)
    let connected = raft_open_socket(AF_INET)
    try withUnsafeMutableBytes(of: &address) { bytes in
      let start = try #require(bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self))
      #expect(bind(listener, start, size) == 0 && listen(listener, 1) == 0)
      #expect(raft_accept(listener) == -1 && errno == EAGAIN)
      #expect(getsockname(listener, start, &size) == 0)
      #expect(connect(connected, start, size) == 0 || errno == EINPROGRESS)
    }
    var arrival = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
    #expect(poll(&arrival, 1, 10_000) == 1)
    let accepted = raft_accept(listener)
    for socket in [listener, connected, accepted] {
      #expect(fcntl(socket, F_GETFL) & O_NONBLOCK != 0)
      #expect(fcntl(socket, F_GETFD) & FD_CLOEXEC != 0)
    }
    raft_watch_for_dead_peer(accepted, 6, 3, 3, 15)
    shutdown(accepted, Int32(SHUT_WR))
    #expect(send(accepted, "x", 1, Int32(RAFT_SEND)) == -1 && errno == EPIPE)
    close(accepted)
    close(connected)
  }

  @Test("A wait for a condition ends with its time, not before")
  func conditions() {
    var mutex = pthread_mutex_t()
    var condition = pthread_cond_t()
    #expect(raft_prepare_mutex(&mutex) == 0 && raft_prepare_condition(&condition) == 0)
    pthread_mutex_lock(&mutex)
    let deadline = raft_monotonic_time() + 10_000_000
    var result: Int32 = 0
    while result == 0 { result = raft_wait_until(&condition, &mutex, deadline) }
    #expect(result == ETIMEDOUT)
    #expect(raft_monotonic_time() >= deadline)
    pthread_mutex_unlock(&mutex)
    pthread_cond_destroy(&condition)
    pthread_mutex_destroy(&mutex)
  }

  @Test("Ignored signals are known")
  func signals() {
    // Nobody sends it, and by default it does nothing either.
    #expect(!raft_ignores_signal(SIGURG))
    signal(SIGURG, SIG_IGN)
    #expect(raft_ignores_signal(SIGURG))
    signal(SIGURG, SIG_DFL)
  }
}
