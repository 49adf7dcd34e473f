import RaftPlatform
import Testing

// The application can occupy Swift's global pool, so the library must need neither its threads nor its
// timers.
extension TidyTests {
  /// The files that start tasks in the global pool on purpose.
  private static let poolUsers: Set = [
    // The application's handlers.
    "ServerConnection+Responding.swift",
    // A bare node without an executor, and its network in one process.
    "RaftCore.swift", "InProcessConnection.swift", "PeerMessage.swift",
    // The fallback for a process that can have no more threads.
    "SystemTimers.swift",
  ]

  @Test("The library starts each task on an executor, and waits on its own timers")
  func tasks() throws {
    for file in try SourceTree.files(in: "Sources")
    where !file.target.hasSuffix("Testing") && file.target != "RaftSimulator"
      && !Self.poolUsers.contains(file.name)
    {
      for (number, line) in file.code.enumerated() where Self.needsPool(line) {
        Issue.record("\(file):\(number + 1): use the clock's taskExecutor, or its sleep: \(line)")
      }
    }
  }

  @Test(
    "The search for such tasks finds them",
    arguments: [
      ("Task { await run() }", true), ("let a = Task.detached {", true),
      ("Task(priority: .low) {", true), ("Task<Void, Never> { }", true),
      ("Task.immediate { }", true), ("try await ContinuousClock().sleep(for: a)", true),
      ("Task.detached(executorPreference: a) {", false), ("group.addTask {", false),
      ("let all = Guarded<[Task<Void, Never>]>([])", false),
      ("func start() -> Task<Void, Never> {", false), ("guard !Task.isCancelled else {", false),
    ])
  func searchFindsTasks(line: String, isFound: Bool) {
    #expect(Self.needsPool(line) == isFound)
  }

  private static func needsPool(_ line: String) -> Bool {
    if strstr(line, "Clock()") != nil, line.contains(/(Continuous|Suspending)Clock\(\)/) {
      return true
    }
    guard strstr(line, "Task") != nil, strstr(line, "executorPreference:") == nil else {
      return false
    }
    return line.contains(/(^|[^A-Za-z])Task(<[^<>]*>)?(\.(detached|immediate\w*))? ?[({]/)
      && !line.contains(/(:|->) Task</)
  }
}
