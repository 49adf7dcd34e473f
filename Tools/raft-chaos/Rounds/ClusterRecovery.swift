import RaftCommandLine
import RaftJSON
import RaftPlatform
import RaftServing

/// Follows the manual for a cluster that waits with corrupt data on a majority.
struct ClusterRecovery {
  let cluster: ChaosCluster
  let timeline: Timeline

  /// What a program prints; `nil` if it fails.
  static func output(of program: String, _ arguments: [String]) async -> String? {
    guard let path = program.contains("/") ? program : SystemTool.path(of: program),
      let child = try? await ChildProcess.start(path, arguments, standardError: "/dev/null")
    else { return nil }
    return await child.end(within: ChaosCluster.stepTimeout) == .exited(0) ? child.output : nil
  }

  func run() async throws(Failure) {
    let isDown = self.cluster.servers.filter {
      $0.process.logLines.suffix(4).contains { $0.contains("/groups") }
    }
    await self.cluster.killAll()
    guard let groups = self.cluster.launch.groups else { return try await self.recover("") }
    for server in isDown { _ = await self.recover(server, "/groups", isUnsafe: true) }
    if try await !self.startRegistry() {
      await self.cluster.killAll()
      try await self.recover("/directory")
      _ = try await self.startRegistry()
    }
    for group in 0..<groups {
      // It is rejected for a group that has its majority.
      _ = await self.control(
        ["recover", "g\(group)", "\(self.cluster.servers[0].location.raft)"], isUnsafe: true)
    }
  }

  private func startRegistry() async throws(Failure) -> Bool {
    for server in self.cluster.servers { try await self.cluster.start(server, waiting: false) }
    return try await Round.findings { () throws(Failure) in
      try await self.cluster.wait(for: "the registry", within: .seconds(20)) {
        await self.cluster.client.request("/write-directory", .null) != nil
      }
    }.isEmpty
  }

  /// Recovers the directory whose log ends last, and moves the others aside.
  private func recover(_ suffix: String) async throws(Failure) {
    var ends: [(server: ChaosServer, end: [Int])] = []
    for server in self.cluster.servers {
      guard let last = await self.recover(server, suffix, isUnsafe: false) else { continue }
      ends.append((server, last.split { !$0.isNumber }.compactMap { Int($0) }))
    }
    guard let best = ends.max(by: { $0.end.lexicographicallyPrecedes($1.end) })?.server,
      await self.recover(best, suffix, isUnsafe: true) != nil
    else { throw Failure(.failed, "raftctl recover accepts no directory") }
    for server in self.cluster.servers where server !== best {
      rename(server.data + suffix, server.directory + "/former")
    }
  }

  private func recover(_ server: ChaosServer, _ suffix: String, isUnsafe: Bool) async -> String? {
    let others = self.cluster.servers.filter { $0 !== server }.map { $0.data + suffix }
      .filter { access($0 + "/log", F_OK) == 0 }
    return await self.control(
      ["recover", "--id", "\(server.id)", "--data", server.data + suffix]
        + (others.isEmpty ? [] : ["--with", others.joined(separator: ",")]), isUnsafe: isUnsafe)
  }

  /// Examines, and runs the printed command if that is wanted; returns the end of the log in it.
  private func control(_ words: [String], isUnsafe: Bool) async -> String? {
    guard let program = try? CurrentExecutable.sibling("raftctl"),
      let line = await Self.output(of: program, words)?.split(separator: "\n")
        .last(where: { $0.contains("--unsafe --last") }),
      case let command = line.split(whereSeparator: " '".contains).map(String.init).dropFirst()
        .prefix(while: { $0 != "--reason" }), let last = command.last
    else { return nil }
    guard isUnsafe else { return last }
    self.timeline.report("raftctl \(command.joined(separator: " "))")
    return await Self.output(of: program, command + ["--reason", "a trial of raft-chaos"])
      .map { _ in last }
  }
}
