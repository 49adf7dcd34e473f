import RaftCommandLine
import RaftConcurrency
import RaftPlatform
import RaftTesting

#if SQLite
import RaftSQLite
#endif

/// Ages a cluster, and fails if its process grows; `AgingTests` runs it.
///
/// The counts are those of a whole process, which is why this is a program and not a test.
@main
struct Program: Sendable {
  private static let usage = """
    usage: raft-aging SUBJECT [SCALE [ACTIVITY...]]
      SUBJECT   memory-servers, memory-hosts, sqlite-servers, sqlite-hosts, or planted
      SCALE     multiplies the number of rounds; default 1
      ACTIVITY  as the output names it; default all
    """

  private let scale: Int
  /// The names of the chosen activities; empty for all.
  private let names: [String]

  static func main() {
    ProgramRun("raft-aging").perform(parent: getppid(), .endsAtOnce) { _ throws(Failure) in
      try await outcome { try await Self.run(CommandLine.arguments.dropFirst()) }.get()
      return Report(output: "nothing grows\n")
    }
  }

  private static func run(_ arguments: ArraySlice<String>) async throws {
    guard let scale = Int(arguments.dropFirst().first ?? "1"), scale > 0 else {
      throw Failure(.usage, Self.usage)
    }
    guard Census.isAvailable else {
      throw Failure(.unusable, "counting needs glibc, and a build without a sanitizer")
    }
    let program = Self(scale: scale, names: Array(arguments.dropFirst(2)))
    switch arguments.first {
    case "memory-servers": try await program.age(Servers<MemoryCounter>.self)
    case "memory-hosts": try await program.age(Hosts<MemoryCounter>.self)
    #if SQLite
    case "sqlite-servers": try await program.age(Servers<SQLiteCounter.Machine>.self)
    case "sqlite-hosts": try await program.age(Hosts<SQLiteCounter.Machine>.self)
    #endif
    case "planted": try await program.examine(Activity.planted, rest: {}, end: {})
    default: throw Failure(.usage, Self.usage)
    }
  }

  /// Lets one cluster do the activities, one after the other.
  private func age<Subject: Deployment>(_: Subject.Type) async throws {
    try await withoutStandstillCheck {
      try await Subject.run { deployment in
        try await self.examine(deployment.activities, rest: deployment.rest) {
          try await deployment.leader.send(.cancelRecurringTimer)
        }
      }
    }
  }

  /// Examines the chosen activities, and throws if any of them makes the process grow.
  ///
  /// - Parameter end: Stops what an activity has left running.
  private func examine(
    _ activities: [Activity], rest: @escaping () async throws -> Void, end: () async throws -> Void
  ) async throws {
    if let unknown = self.names.first(where: { !activities.map(\.name).contains($0) }) {
      throw Failure(.usage, "there is no activity '\(unknown)'")
    }
    var findings: [String] = []
    for activity in activities where self.names.isEmpty || self.names.contains(activity.name) {
      let growth = try await Examination(of: activity, scale: self.scale, rest: rest).run()
      findings += growth.map { "\(activity.name) grows: \($0)" }
      try await end()
    }
    guard findings.isEmpty else { throw Failure(.failed, findings.joined(separator: "\n")) }
  }
}
