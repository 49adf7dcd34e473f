import RaftCommandLine
import RaftServing

/// A parsed command line.
enum Invocation: Command {
  case serve(ServeOptions)
  case found(FoundSubcommand)
  case leave(LeaveSubcommand)
  case abandon(LeaveSubcommand, isConfirmed: Bool)
  case keep(KeepSubcommand)
  case relocate(RelocateSubcommand)
  case ingest(IngestSubcommand)
  case query(QuerySubcommand)
  case devices(DevicesSubcommand)
  case export(ExportSubcommand)
  case status(StatusSubcommand)
  case demo(DemoOptions)
  case verify(VerifySubcommand)
  case bench(BenchOptions)

  static let program = Main.program
  static let help = Help.program
  static let subcommands: [Subcommand<Self>] = [
    .init("serve", .serve) { try .serve(ServeOptions($0)) },
    .init("found", .found) { try .found(FoundSubcommand($0)) },
    .init("leave", .leave) { try .leave(LeaveSubcommand($0)) },
    .init("abandon", .abandon) { try .abandon(LeaveSubcommand($0), isConfirmed: $0.has("yes")) },
    .init("keep", .keep) { try .keep(KeepSubcommand($0)) },
    .init("relocate", .relocate(of: program)) { try .relocate(RelocateSubcommand($0)) },
    .init("ingest", .ingest) { try .ingest(IngestSubcommand($0)) },
    .init("query", .query) { try .query(QuerySubcommand($0)) },
    .init("devices", .devices) { try .devices(DevicesSubcommand($0)) },
    .init("export", .export) { try .export(ExportSubcommand($0)) },
    .init("status", .status) { try .status(StatusSubcommand($0)) },
    .init("demo", .demo) { try .demo(DemoOptions($0)) },
    .init("verify", .verify) { try .verify(VerifySubcommand($0)) },
    .init("bench", .bench) { try .bench(BenchOptions($0)) },
  ]
}
