import RaftCommandLine
import RaftServing

extension Help {
  static let recover = Help(
    summary: "Recovers a cluster from one server's data after the permanent loss of its majority.",
    options: DirectoryRecovery.options + [.format], text: DirectoryRecovery.text,
    examples: [
      "raft-kv recover --id 1 --data n1",
      "raft-kv recover --id 1 --data n1 --unsafe --last T3-N1.42 --reason 'Ann: 2 and 3 burned'",
    ])
}
