import Raft
import RaftCommandLine
import RaftConcurrency

/// The verb that runs one server.
struct ServeVerb {
  let options: ServeOptions

  /// Runs the server until it is asked to stop; if its data is damaged and shall be rebuilt, the
  /// server starts again with an empty folder.
  func serve(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let rebuilding = Rebuilding(self.options)
    while let damage = try await self.run(until: stop), let rebuilding, stop.current == nil {
      self.tell("damage: \(damage)")
      let place = try rebuilding.folder.setAside()
      let servers = rebuilding.cluster.map { "\($0)" }.joined(separator: ", ")
      self.tell(
        "the damaged data is kept in \(place); the server starts without data, and asks \(servers) "
          + "to add it again")
    }
    self.tell("stopped")
    return Report()
  }

  private func tell(_ line: String) {
    ProgramRun(Main.program).complain("node \(self.options.id): \(line)")
  }

  private func run(until stop: Promise<ExitCode>) async throws(Failure) -> StorageError? {
    let place = self.options.data.map { "keeps its data in \($0)" }
    return try await KVServer.run(self.options, until: stop) { line in
      self.tell(line)
    } whenReady: { announcement in
      self.tell(
        "serves clients at \(announcement.apiAddress), other servers at "
          + "\(announcement.raftAddress), \(place ?? "keeps its data in memory only")")
      Output.write(announcement.line + "\n")
    }
  }
}
