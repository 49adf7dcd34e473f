import RaftCommandLine
import RaftServing

/// A parsed command line.
enum Invocation: Command {
  case serve(ServeOptions)
  case found(FoundVerb)
  case leave(LeaveVerb)
  case abandon(LeaveVerb, isConfirmed: Bool)
  case keep(KeepVerb)
  case relocate(RelocateVerb)
  case ingest(IngestVerb)
  case query(QueryVerb)
  case devices(DevicesVerb)
  case export(ExportVerb)
  case status(StatusVerb)
  case demo(DemoOptions)
  case verify(VerifyVerb)
  case bench(BenchOptions)

  static let program = Main.program
  static let guide = Guide.program
  static let subcommands: [Subcommand<Self>] = [
    .init("serve", .serve) { try .serve(ServeOptions($0)) },
    .init("found", .found) { try .found(FoundVerb($0)) },
    .init("leave", .leave) { try .leave(LeaveVerb($0)) },
    .init("abandon", .abandon) { try .abandon(LeaveVerb($0), isConfirmed: $0.has("yes")) },
    .init("keep", .keep) { try .keep(KeepVerb($0)) },
    .init("relocate", .relocate(of: program)) { try .relocate(RelocateVerb($0)) },
    .init("ingest", .ingest) { try .ingest(IngestVerb($0)) },
    .init("query", .query) { try .query(QueryVerb($0)) },
    .init("devices", .devices) { try .devices(DevicesVerb($0)) },
    .init("export", .export) { try .export(ExportVerb($0)) },
    .init("status", .status) { try .status(StatusVerb($0)) },
    .init("demo", .demo) { try .demo(DemoOptions($0)) },
    .init("verify", .verify) { try .verify(VerifyVerb($0)) },
    .init("bench", .bench) { try .bench(BenchOptions($0)) },
  ]
}
