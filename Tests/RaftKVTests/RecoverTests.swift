import Raft
import RaftCommandLine
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Servers that lost their majority", .realTime, .timeLimit(.minutes(5)))
struct RecoverTests {
  @Test("The subcommand only inspects unless it is given the end of the log and a reason")
  func arguments() throws {
    guard case .recover(let look) = try Invocation(["recover", "--id", "1", "--data", "n1"]),
      case .recover(let order) = try Invocation([
        "recover", "--id=1", "--data=n1", "--unsafe", "--last", "T1-N1.4", "--reason", "why",
      ])
    else {
      Issue.record("not understood")
      return
    }
    #expect(look.order == nil)
    #expect(look.id == 1 && look.data == "n1")
    #expect(order.order?.last == "T1-N1.4" && order.order?.reason == "why")
    for words in [
      ["--id", "1"], ["--data", "n1"], ["--id", "1", "--data", "n1", "--unsafe"],
      ["--id", "1", "--data", "n1", "--last", "T1-N1.4"],
      ["--id", "1", "--data", "n1", "--unsafe", "--last", "T1-N1.4"],
    ] {
      #expect(throws: UsageError.self) { try Invocation(["recover"] + words) }
    }
  }

  @Test("One directory of three is gone on with; the others come back empty")
  func twoOfThreeLost() async throws {
    try await Program.withCluster { servers, directory in
      let one = servers.all[0]
      let data = "\(directory)/node-1"
      let cluster = servers.clusterOption
      #expect(try await Program.run(["put", "k", "v"] + cluster).ending == .exited(0))
      #expect(try await Program.await { try await servers.lags() == [1: "0", 2: "0", 3: "0"] })

      let recover = ["recover", "--id", "1", "--data", data]
      let locked = try await Program.run(recover)
      #expect(locked.ending == .exited(2))
      #expect(locked.errors.contains("stop the server first"))
      await servers.killAll()
      for id in [2, 3] {
        try await Program.command("/bin/rm", "-r", "\(directory)/node-\(id)")
      }

      let look = try await Program.run(recover)
      #expect(look.ending == .exited(0))
      #expect(look.output.contains("Nothing was changed."))
      #expect(look.output.contains("left behind: node 2 ("))
      let last = try #require(
        look.output.split(separator: "--last ").last?.split(separator: " ").first.map(String.init))
      let wrong = try await Program.run(
        recover + ["--unsafe", "--last", "T9-N9.9", "--reason", "why"])
      #expect(wrong.ending == .exited(1))
      #expect(wrong.errors.contains("nothing was recovered: the log ends at \(last)"))
      let json = try await Program.run(recover + ["--format", "json"])
      #expect(json.output.contains(#""last":"\#(last)""#))
      #expect(json.output.hasSuffix("\"left_behind\":[2,3],\"performed\":false}\n"))
      let done = try await Program.run(
        recover + ["--unsafe", "--last", last, "--reason", "Ann: burned"])
      #expect(done.ending == .exited(0))
      #expect(done.output.hasPrefix("unsafe recovery 1 at "))
      #expect(
        try await Program.run(["recover", "--id", "1", "--data", "\(directory)/none"]).ending
          == .exited(2))

      try await one.start()
      let alone = ["--cluster", "\(one.api)"]
      #expect(try await Program.run(["get", "k"] + alone).output == "v\n")
      #expect(
        try await Program.run(["status"] + alone).output.contains("without nodes 2, 3: Ann: burned")
      )
      #expect(try await Program.run(recover).ending == .exited(2))
      await servers.killAll()
      #expect(try await Program.run(recover).ending == .exited(1))
      #expect(
        try await Program.run(recover + ["--backup"]).output.contains(" --backup --unsafe --last "))
      try await one.start()
      // A watcher of the lost cluster gets an error, although the restored one has nothing for it.
      let watch = try await Program.run(["watch", "", "--since", "500"] + alone)
      #expect(watch.ending == .exited(1) && watch.errors.contains("the cluster was restored"))
      let two = servers.all[1]
      try await two.start()
      let join = try await Program.run(["join", "2", "\(two.api)", "\(two.raft)"] + alone)
      #expect(join.ending == .exited(0))
      #expect(try await Program.run(["get", "k", "--cluster", "\(two.api)"]).output == "v\n")
    }
  }
}
