import RaftCommandLine
import RaftServing

/// A parsed command line.
enum Invocation: Command {
  case inProcess(InProcessOptions)
  case cluster(ClusterOptions)
  case embedded(EmbeddedBench)
  case effects(EffectsBench)
  case overload(OverloadBench)
  case state(StateBench)
  case groups(GroupsBench)
  case scale(ScaleBench)
  case serve(GroupServer)
  case serveEmbedded(EmbeddedServer)
  case serveSQL(SQLServer)
  case serveScale(ScaleServer)
  case curves(CurvesOptions)
  case engine(EngineOptions)
  case encoding
  case log(LogOptions)

  static let program = "raft-bench"
  static let help = Help.program
  static let allowsRepeatedOptions = true
  static let subcommands: [Subcommand<Self>] = [
    .init("in-process", .inProcess) { try .inProcess(InProcessOptions($0)) },
    .init("cluster", .cluster) { try .cluster(ClusterOptions($0)) },
    .init("embedded", .embedded) { try .embedded(EmbeddedBench($0)) },
    .init("effects", EffectsBench.help) { try .effects(EffectsBench($0)) },
    .init("overload", OverloadBench.help) { try .overload(OverloadBench($0)) },
    .init("state", .state) { try .state(StateBench($0)) },
    .init("groups", .groups) { try .groups(GroupsBench($0)) },
    .init("scale", ScaleBench.help) { try .scale(ScaleBench($0)) },
    .init("curves", .curves) { try .curves(CurvesOptions($0)) },
    .init("engine", .engine) { try .engine(EngineOptions($0)) },
    .init("encoding", .encoding) { _ in .encoding },
    .init("log", .log) { try .log(LogOptions($0)) },
    .init("serve", GroupServer.help(of: "raft-bench")) { try .serve(GroupServer($0)) },
    .init("serve-embedded", EmbeddedServer.help) { try .serveEmbedded(EmbeddedServer($0)) },
    .init("serve-sql", SQLServer.help) { try .serveSQL(SQLServer($0)) },
    .init("serve-scale", ScaleServer.help) { try .serveScale(ScaleServer($0)) },
  ]
}
