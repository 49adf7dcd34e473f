import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftPlatform
import TestPace
import Testing

@testable import RaftService

@Suite("The process of an upload", .realTime, .timeLimit(.minutes(5)))
struct UploadProcessTests {
  /// Runs the command, and returns its error; `nil` if it succeeds.
  private static func failure(of command: [String], path: String = "/a") async throws -> String? {
    let upload: BackupUpload = try BackupUpload(command: command)
    do {
      try await upload.perform([BackupUpload.File(name: "c/1.log", path: path, byteCount: 0)])
      return nil
    } catch {
      return "\(error)"
    }
  }

  @Test("A command with %d gets the names of a hundred files in each run")
  func list() async throws {
    let site = try ArchiveSite()
    let (names, output): ([String], String) = ((0..<250).map { "\($0).backup" }, site.newPath())
    for name in names { try site.files.open("\(site.root)/\(name)", .createNew).close() }
    let script: String = #"cd "$1" && ls $(cat) | wc -l >> "$2""#
    let uploader = try BackupUploader(
      BackupUpload(command: ["sh", "-c", script, "sh", "%d", output]), from: site.root,
      on: BackupVolume(directory: site.root))
    let done = Guarded<[Int]>([])
    try await uploader.upload(names) { position in done.withLock { $0.append(position) } }
    let lines = String(decoding: try site.files.readFile(at: output), as: UTF8.self)
    #expect(lines.split(whereSeparator: \.isWhitespace).sorted() == ["100", "100", "50"])
    #expect(done.withLock { $0.sorted() } == Array(names.indices))
    #expect(throws: ClusterError.self) { try BackupUpload(command: ["put", "%d", "%f"]) }
  }

  /// Runs a script, whose `$1` is the path.
  private static func failure(ofScript script: String, path: String = "/a") async throws -> String?
  {
    try await Self.failure(of: ["sh", "-c", script, "sh", "%p"], path: path)
  }

  private static func withFile(_ body: (String) async throws -> Void) async throws {
    let directory: TemporaryDirectory = try TemporaryDirectory(prefix: "raft-upload-")
    defer { directory.remove() }
    try await body(directory.path + "/a file")
  }

  private static func lines(of path: String) -> [String] {
    String(decoding: FileContent.bytes(of: path) ?? [], as: UTF8.self).split(separator: "\n")
      .map(String.init)
  }

  private static func wait(until condition: () -> Bool) async throws {
    let clock: ContinuousClock = ContinuousClock()
    let deadline: ContinuousClock.Instant = clock.now + .generous
    while !condition() {
      try #require(clock.now < deadline)
      try await clock.sleep(for: .milliseconds(5))
    }
  }

  /// Whether a process runs; an orphan stays a zombie where process 1 reaps none.
  private static func runs(_ process: String) -> Bool {
    Self.lines(of: "/proc/\(process)/status").contains {
      $0.hasPrefix("State:") && !$0.contains("Z")
    }
  }

  @Test("Placeholders are replaced once, and each argument stays one word")
  func placeholders() async throws {
    try await Self.withFile { output async throws in
      let script: String = #"for word; do echo "$word"; done > "$0""#
      let command: [String] = ["sh", "-c", script, output, "%p", "b:%f.%f", "100%%p", "; *"]
      #expect(try await Self.failure(of: command, path: "-my %f") == nil)
      #expect(Self.lines(of: output) == ["./-my %f", "b:c/1.log.c/1.log", "100%p", "; *"])
    }
  }

  @Test(
    "A failure has the status and the printable standard error",
    arguments: [
      ("echo out; exit 3", "'sh' exited with status 3"),
      (
        "echo bucket is down > /dev/stderr; echo retry >&2; exit 1",
        "'sh' exited with status 1: bucket is down | retry"
      ),
      (#"printf '\033[2J\377' >&2; exit 1"#, "'sh' exited with status 1: \\u{1B}[2J\u{FFFD}"),
      ("kill -9 $$", "'sh' was ended by signal 9"),
    ])
  func failures(script: String, expected: String) async throws {
    #expect(try await Self.failure(ofScript: script) == expected)
  }

  @Test("A program that cannot be started is named, without what follows it in its word")
  func notStarted() async throws {
    let missing: String? = try await Self.failure(of: ["no-such-program --key hunter2", "%p"])
    #expect(missing?.hasPrefix("'no-such-program…' was not found") == true)
    let denied: String? = try await Self.failure(of: ["/dev/null", "%p"])
    #expect(denied == "'/dev/null' cannot be started: Permission denied")
  }

  @Test("A program that writes much neither blocks nor makes the error long")
  func muchOutput() async throws {
    let script: String = "yes | head -c 9000000; yes | head -c 9000000 >&2; echo last >&2; exit 1"
    let failure: String = try #require(try await Self.failure(ofScript: script))
    #expect(failure.hasSuffix("y | last"))
    #expect(failure.count < 4000)
  }

  @Test(
    "A secret in the arguments is hidden if the program repeats it",
    arguments: [
      "hunter", "--key=hunter", "-phunter", "https://me:hunter@host/", ":s3,key=hunter:b",
      "put --key hunter now", "KEY='hunter' put",
    ])
  func secrets(argument: String) async throws {
    let script: String = #"echo "bad key" "$(echo uhagre | tr a-z n-za-m)" >&2; exit 1"#
    let failure: String? = try await Self.failure(of: ["sh", "-c", script, "sh", argument, "%p"])
    #expect(failure == "'sh' exited with status 1: bad key ***")
  }

  @Test("A secret stays hidden wherever the output is cut")
  func cutSecrets() {
    for length in 1010...1030 {
      var tail: ErrorTail = ErrorTail(hiding: ["--key=XXXXXXXX"])
      for piece in ["so XXX", "XXXXX", String(repeating: ".", count: length)] {
        tail.append(Array(piece.utf8)[...])
      }
      #expect(!tail.text.contains("X"))
    }
  }

  @Test(
    "The program has no input, no descriptors of the server, and its own group", .linuxOnly("/proc")
  )
  func isolation() async throws {
    let opened: Int32 = open("/dev/null", O_RDONLY)
    let inheritable: Int32 = fcntl(opened, F_DUPFD, 100)
    close(opened)
    defer { close(inheritable) }
    let script: String = """
      [ -e /proc/$$/fd/\(inheritable) ] && exit 1
      [ "$(readlink /proc/$$/fd/0)" = /dev/null ] || exit 2
      [ "$(cut -d ' ' -f 5 /proc/$$/stat)" = $$ ] || exit 3
      """
    #expect(try await Self.failure(ofScript: script) == nil)
  }

  @Test("The program neither blocks nor ignores signals", .linuxOnly("/proc"))
  func signals() async throws {
    // Nothing else sends or handles this signal.
    signal(SIGXCPU, SIG_IGN)
    defer { signal(SIGXCPU, SIG_DFL) }
    try await Self.withFile { output async throws in
      #expect(try await Self.failure(of: ["cp", "/proc/self/status", "%p"], path: output) == nil)
      // The signals above 31 include those that the C library keeps for itself.
      let masks: [Substring] = Self.lines(of: output)
        .filter { $0.hasPrefix("SigBlk") || $0.hasPrefix("SigIgn") }.map { $0.suffix(7) }
      #expect(masks == ["0000000", "0000000"])
    }
  }

  @Test(
    "A child that keeps the pipe delays no upload, and is killed", .linuxOnly("/proc"),
    arguments: ["tail -f /dev/null", "yes >&2"])
  func childKeepsPipe(child: String) async throws {
    try await Self.withFile { output async throws in
      #expect(try await Self.failure(ofScript: #"\#(child) & echo $! > "$1""#, path: output) == nil)
      let process: String = try #require(Self.lines(of: output).first)
      try await Self.wait { !Self.runs(process) }
    }
  }

  @Test(
    "A cancellation kills the program and its children, and leaves no zombie", .linuxOnly("/proc"))
  func cancellation() async throws {
    try await Self.withFile { output async throws in
      let script: String = #"trap '' TERM; tail -f /dev/null & echo "$$ $!" > "$1"; wait"#
      let task: Task<String?, any Error> = Task {
        try await Self.failure(ofScript: script, path: output)
      }
      try await Self.wait { !Self.lines(of: output).isEmpty }
      let processes: [String] = Self.lines(of: output)[0].split(separator: " ").map(String.init)
      #expect(processes.allSatisfy(Self.runs))
      task.cancel()
      #expect(try await task.value == "CancellationError()")
      try await Self.wait { access("/proc/\(processes[0])", F_OK) != 0 && !Self.runs(processes[1]) }
    }
  }

  @Test("A run that is cancelled while it starts is killed too")
  func earlyCancellation() async throws {
    let goneCount: Guarded<Int> = Guarded(0)
    for _ in 0..<20 {
      let task: Task<Void, Never> = Task {
        withUnsafeCurrentTask { $0?.cancel() }
        _ = try? await CommandRun.run(["tail", "-f", "/dev/null"], errors: ErrorTail(hiding: [])) {
          goneCount.withLock { $0 += 1 }
        }
      }
      await task.value
    }
    try await Self.wait { goneCount.withLock { $0 } == 20 }
  }

  @Test(
    "Runs that have ended do not count against the limit of processes",
    arguments: ["true", "false", "no-such-program"])
  func manyRuns(program: String) async throws {
    let upload: BackupUpload = try BackupUpload(command: [program, "%p"])
    var results: Set<String> = []
    for _ in 0..<100 {
      do {
        try await upload.perform([BackupUpload.File(name: "a", path: "/a", byteCount: 0)])
        results.insert("success")
      } catch {
        results.insert("\(error)")
      }
    }
    #expect(results.count == 1)
  }
}
