import RaftCommandLine
import RaftConcurrency
import RaftPlatform
import TestPace
import Testing

@Suite("Processes that a program starts", .realTime, .timeLimit(.minutes(5)))
struct ProcessTests {
  @Test("A child's first line, its output and its ending are reported")
  func child() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-command-line-tests-")
    defer { directory.remove() }
    let errors = "\(directory.path)/errors"
    let child = try await ChildProcess.start(
      "/bin/sh", ["-c", "echo one; echo two; echo three >&2; exit 7"], standardError: errors)
    #expect(await child.line(within: .generous) == "one")
    #expect(await child.end(within: .generous) == .exited(7))
    #expect(child.output == "one\ntwo\n")
    #expect(FileContent.bytes(of: errors) == Array("three\n".utf8))
    // It is gone: a signal reaches nobody.
    child.signal(SIGKILL)
  }

  @Test("A child that is killed says by what")
  func killed() async throws {
    let child = try await ChildProcess.start(
      "/bin/sh", ["-c", "echo ready; exec cat /dev/zero > /dev/null"],
      standardError: "/dev/null")
    #expect(await child.line(within: .generous) == "ready")
    #expect(child.ended == nil)
    child.signal(SIGKILL)
    #expect(await child.end(within: .generous) == .killed(signal: SIGKILL))
  }

  @Test("A program that is not there cannot be started, and that is reported")
  func missing() async throws {
    let failure = await #expect(throws: Failure.self) {
      try await ChildProcess.start("/no/such/program", [], standardError: "/dev/null")
    }
    #expect(
      failure?.message == "/no/such/program cannot be started: No such file or directory")
  }

  @Test("All that a piped process wrote is read")
  func piped() throws {
    let process = try PipedProcess("/bin/sh", ["-c", "printf abc; exit 3"], .shared)
    #expect(process.readAll() == Array("abc".utf8))
    #expect(process.reap() == .exited(3))
  }

  @Test(
    "How a child ended is known, also in a process that was started to ignore it", .exitsProcess)
  func ignoringParent() async {
    await #expect(processExitsWith: .success) {
      signal(SIGCHLD, SIG_IGN)
      let process = try PipedProcess("/bin/sh", ["-c", "exit 3"], .shared)
      _ = process.readAll()
      guard process.reap() == .exited(3) else { exit(1) }
    }
  }

  @Test("A thread leaves the process's signals to others, but not those of a crash")
  func signals() async throws {
    let blocked = Promise<[Int32]>()
    try startThread {
      var mask = sigset_t()
      pthread_sigmask(SIG_BLOCK, nil, &mask)
      let signals: [Int32] = [SIGTERM, SIGHUP, SIGSEGV, SIGILL, SIGPROF]
      blocked.fulfill(signals.filter { sigismember(&mask, $0) == 1 })
    }
    #expect(await blocked.value() == [SIGTERM, SIGHUP])
  }

  @Test(
    "Programs are found beside a program, and beside a bundle of tests",
    arguments: ["/b/raftctl", "/b/all.xctest", "/b/all.xctest/Contents/MacOS/all"])
  func siblings(program: String) {
    #expect(CurrentExecutable.sibling("raft-kv", of: program) == "/b/raft-kv")
  }

  @Test("A temporary directory has its real path, however TMPDIR is written", .exitsProcess)
  func temporaryDirectory() async {
    await #expect(processExitsWith: .success) {
      let outer = try TemporaryDirectory(prefix: "raft-command-line-tests-")
      defer { outer.remove() }
      symlink(".", "\(outer.path)/link")
      setenv("TMPDIR", "\(outer.path)/link/", 1)
      #expect(try TemporaryDirectory(prefix: "a").path.dropLast(6) == "\(outer.path)/a")
    }
  }

  @Test("The processor time and the peak memory of a running process are known")
  func figures() {
    #expect(raft_processor_time(getpid()) > 0 && raft_peak_memory(getpid()) > 1 << 20)
    // No process has this number.
    #expect(raft_processor_time(1 << 24) == -1 && raft_peak_memory(1 << 24) == 0)
  }

  @Test("A promise is kept once; who waits no longer gets nothing")
  func promise() async {
    let promise = Promise<Int>()
    #expect(await promise.value(within: .milliseconds(1)) == nil)
    promise.fulfill(1)
    promise.fulfill(2)
    #expect(await promise.value() == 1)
    #expect(promise.current == 1)
  }
}
