import RaftCommandLine
import RaftServing

/// What the command line asks for.
enum Invocation: Command {
  case run(RunOptions)
  case serve(EnduranceServer)

  static let program = "raft-endurance"
  static let help = Help.program
  static let subcommands: [Subcommand<Self>] = [
    .init("run", .run) { try .run(RunOptions($0)) },
    .init("serve", .serve) { try .serve(EnduranceServer($0)) },
  ]

  static var formats: [FormatVersion] { self.serverFormats }
}
