/// Writes the data that `RaftReleaseTests` opens, with the library that it is linked to.
///
/// Each cluster gets a directory in the working directory. `.ci/freeze-release` links this program to
/// a release, and defines `BEFORE_0_4` and so on for the calls that an old one lacks.
@main enum Freeze {
  static func main() async throws {
    try await SessionHistory(layout: Layout(root: "sessions")).run()
    #if !BEFORE_0_4
    try await self.freeze(OperationJournal.self, as: "memory")
    #elseif !BEFORE_0_3
    try await self.freeze(CommandJournal.self, as: "memory")
    #endif
    #if SQLite && !BEFORE_0_4
    try await self.freeze(SQLOperationJournal.self, as: "sqlite")
    #elseif SQLite
    try await self.freeze(SQLCommandJournal.self, as: "sqlite")
    #endif
  }

  #if !BEFORE_0_3
  private static func freeze<Kind: Journal>(_: Kind.Type, as name: String) async throws {
    try await History<Kind>(layout: Layout(root: "\(name)-servers")).runServers()
    try await History<Kind>(layout: Layout(root: "\(name)-hosts")).runHosts()
  }
  #endif
}
