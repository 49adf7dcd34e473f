import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftPlatform
import TestNodes
import TestPace
import Testing

@testable import Raft

/// A way in which a process ends while it applies an entry.
private enum End: Codable, CaseIterable {
  case fatalError, overflow, stackOverflow, abort, badAddress, handledTrap
  case kill, termination, exit, abortFromOutside, killAfterHandledFault

  var isTrap: Bool { Self.allCases.prefix(6).contains(self) }

  /// The exit status that shows that the process has ended as it would without the library.
  var status: ExitTest.Condition {
    switch self {
    case .fatalError, .overflow, .stackOverflow, .badAddress: .failure
    case .abort, .abortFromOutside: .signal(SIGABRT)
    case .kill, .killAfterHandledFault: .signal(SIGKILL)
    case .termination: .signal(SIGTERM)
    case .exit, .handledTrap: .exitCode(7)
    }
  }

  func apply(marking path: String) throws {
    if self == .handledTrap { signal(SIGABRT) { _ in _exit(7) } }
    if self == .killAfterHandledFault { signal(SIGSEGV) { _ in } }
    let marker = try #require(MarkerFile(path: path)?.marker(of: 0, through: nil))
    marker.mark(5)
    switch self {
    case .fatalError: Swift.fatalError("the operation traps")
    case .overflow: print(Int.max + path.count)
    case .stackOverflow: print(Self.recurse([path.count]))
    case .abort, .handledTrap: RaftPlatform.abort()
    case .badAddress: UnsafeMutablePointer<Int>(bitPattern: 8)?.pointee = 1
    case .kill: raise(SIGKILL)
    case .termination: RaftPlatform.kill(getpid(), SIGTERM)
    case .exit: _exit(7)
    case .abortFromOutside:
      let words = ["/bin/sh", "-c", "kill -ABRT \(getpid())"].map { $0.withCString { strdup($0) } }
      var child = pid_t()
      #expect(raft_spawn(&child, words + [nil], [nil], -1, 1, -1) == 0)
    case .killAfterHandledFault:
      raise(SIGSEGV)
      raise(SIGKILL)
    }
    _ = Monitor(()).wait { _ in Bool?.none }
    marker.clear()
  }

  @inline(never)
  private static func recurse(_ values: [Int]) -> Int {
    values.isEmpty ? 0 : Self.recurse(values) &+ values[0]
  }
}

@Suite("What counts as a trap", .timeLimit(.minutes(30)))
struct TrapTests {
  @Test(
    "An entry is held back after two traps, and after no other ends", .exitsProcess, .serialized,
    arguments: End.allCases)
  fileprivate func twice(end: End) async throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    let path = "\(root.path)/APPLYING"
    for _ in 0..<2 {
      await #expect(processExitsWith: end.status) { [end = end as End, path = path as String] in
        // In the global pool, whose threads the library has not prepared.
        try await Task.detached { try end.apply(marking: path) }.value
      }
    }
    let marker = try #require(MarkerFile(path: path)?.marker(of: 0, through: nil))
    #expect(marker.interrupted == 5 && marker.held == (end.isTrap ? 5 : nil))
  }

  @Test("Kills in a command that only the leader runs reject none, and only delay a timer")
  func commands() throws {
    for name in ["", "expire"] {
      let root = try TemporaryDirectory(prefix: "raft-markers-")
      defer { root.remove() }
      let clock = ManualClock()
      func start() throws -> ApplyMarker {
        let file = MarkerFile(path: "\(root.path)/APPLYING")
        return try #require(file?.marker(of: 0, through: 9, clock: clock))
      }
      var marker = try start()
      for count in 1...3 {
        marker = try marker.marking(command: 3, named: name, start)
        clock.advance(by: .seconds(60))
        let isHeld = marker.holdsCommands && marker.holds(command: 3, named: name)
        #expect(isHeld == (count == 3 && !name.isEmpty) && !marker.holds(command: 4, named: name))
      }
      clock.advance(by: .seconds(10))
      #expect(!marker.holds(command: 3, named: name))
    }
  }

  @Test("An entry that 0.5.0 has held back is tried again", arguments: [0, 6] as [UInt64])
  func released(item: UInt64) throws {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    let path = "\(root.path)/APPLYING"
    var program = [CChar](repeating: 0, count: Int(PATH_MAX))
    var status = stat()
    try #require(raft_own_path(&program) == 0 && stat(program, &status) == 0)
    // By chance, its program had the same size.
    let words: [UInt64] = [
      item, 1, 6, 6, 1, UInt64(status.st_size), raft_boot_number(), 1 << 63 | 9,
    ]
    _ = MarkerFile(path: path)
    let file = try SystemFileSystem().open(path, .readWrite)
    defer { file.close() }
    try file.write(words.flatMap { withUnsafeBytes(of: $0.littleEndian, Array.init) }, at: 0)
    let marker = try #require(MarkerFile(path: path)?.marker(of: 0, through: 9))
    #expect(marker.held == nil && marker.doubted == 5 && !marker.holdsCommands)
    #expect(marker.mayHaveApplied(5) && !marker.mayHaveApplied(6))
  }
}
