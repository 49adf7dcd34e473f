import RaftCommandLine
import RaftPlatform
import TestPace
import Testing

/// Runs `raft-aging`, which repeats each activity of a cluster and compares the counts of its process.
///
/// One process runs at a time, so that the tests in real time keep a core.
@Suite(
  "A cluster does not grow with age", .serialized, .timeLimit(.minutes(30)),
  .enabled(if: canCountAllocations, "counting needs glibc, and a build without a sanitizer"))
struct AgingTests {
  private struct Outcome {
    let termination: ChildProcess.Termination?
    /// The figures of each activity, followed by the findings.
    let text: String
  }

  #if SQLite
  private static let subjects = [
    "memory-servers", "memory-hosts", "sqlite-servers", "sqlite-hosts",
  ]
  #else
  private static let subjects = ["memory-servers", "memory-hosts"]
  #endif

  private static func age(_ arguments: [String]) async throws -> Outcome {
    let child = try await ChildProcess.start(
      "/bin/sh",
      ["-c", #"exec "$0" "$@" 2>&1"#, CurrentExecutable.sibling("raft-aging")] + arguments,
      standardError: "/dev/null")
    defer { child.signal(SIGKILL) }
    let termination = await child.end(within: .seconds(30 * 60))
    return Outcome(termination: termination, text: child.output)
  }

  @Test("No activity makes the heap, the stack or the work of a call grow", arguments: subjects)
  func nothingGrows(subject: String) async throws {
    let scale = TestDepth.count(3, sample: 1)
    let outcome = try await Self.age([subject, "\(scale)"])
    #expect(outcome.termination == .exited(0), "\(outcome.text)")
    #expect(outcome.text.contains("idle-hours, rounds"))
  }

  @Test(
    "Growth that is planted is found, and named",
    arguments: [
      ("blocks", "blocks"), ("bytes", "bytes"), ("stack", "stack"), ("work", "work"),
      ("descriptors", "descriptors"), ("closure", "blocks"),
    ])
  func plantedGrowthIsFound(activity: String, quantity: String) async throws {
    let outcome = try await Self.age(["planted", "1", activity])
    #expect(outcome.termination == .exited(1), "\(outcome.text)")
    #expect(outcome.text.contains("\(activity) grows: \(quantity) +"), "\(outcome.text)")
  }
}

private var canCountAllocations: Bool {
  #if canImport(Glibc)
  let sanitizers: [String] = ["__tsan_init", "__asan_init"]
  return sanitizers.allSatisfy { dlsym(dlopen(nil, RTLD_LAZY), $0) == nil }
  #else
  return false
  #endif
}
