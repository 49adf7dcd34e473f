import RaftCommandLine
import RaftService
import RaftServing
import RaftTesting
import TestPace
import TestServers
import Testing

@testable import raftctl

// What an operator meets who has only raftctl.
extension OperatorTests {
  @Test("A dead host is drained and removed, and a group only with a confirmation")
  func deadHost() async throws {
    try await withHosts(3) { hosts, peers, _ in
      try await hosts[0].createGroup("a", on: [3], within: Self.limit)
      #expect(try await Self.run("drain", "3", peers[0]).output == "server 3 has no replicas\n")
      #expect(try await Self.run("resume", "3", peers[0]).code == .done)
      #expect(try await Self.run("drain", "9", peers[0]).code == .noMatch)
      try await hosts[0].createGroup("b", on: [3], within: Self.limit)

      #expect(throws: UsageError.self) { try Invocation(["groups", "remove", "b", peers[0]]) }
      for code in [ExitCode.done, .noMatch] {
        #expect(try await Self.run("groups", "remove", "b", peers[0], "--delete-data").code == code)
      }
      #expect(try await hosts[0].groupNames(within: Self.limit) == ["a"])

      #expect(try await Self.run("drain", "3", peers[0]).code == .done)
      await hosts[2].shutdown()
      _ = try await Self.repeating("remove", "3", peers[0]) { [.done, .noMatch].contains($0.code) }
    }
  }

  @Test("The status has each server's build, and a host's the version of its groups")
  func versions() async throws {
    try await LoopbackCluster<RaftHost<Sum>>.run(addresses: 1) { cluster in
      // A zone raises the version of the registry.
      let hosts = try await cluster.startHosts { _ in
        Sum()
      } configure: {
        ($0.server.allowsOperators, $0.server.zone, $0.server.clusterName) = (true, "a", "shop")
      }
      try await hosts[0].createGroup("a", within: Self.limit)
      try await LoopbackSite.until { hosts[0].registry.node.metrics.machineVersion > 1 }
      let table = try await Self.run("status", cluster.addresses[0]).output
      #expect(table.contains(", machine version 1,") && table.contains(", name shop\n"), "\(table)")
      #expect(table.contains(/BUILD +SUPPORTS\n.* [0-9a-f]{8} +1\n/), "\(table)")
    }
  }

  @Test("The status does not deny a leader that only this machine cannot reach")
  func unreachedLeader() async throws {
    try await TestCluster.run(Sum()) { cluster in
      let (leader, follower) = try await (cluster.leader, cluster.follower)
      try await follower.waitUntilReady()
      let status = await follower.status
      let rows = await StatusSubcommand.Row.discover(from: ["tunnel:1"], id: \.id) { _ in
        []
      } fetch: { _ in
        status
      }
      #expect(
        StatusSubcommand.table(rows, nil)
          .contains("node \(status.id) follows leader \(leader.node.id), which was not reached"))
    }
  }

  @Test("A host that works without the registry's majority does not vouch for its last leader")
  func lostLeader() async throws {
    try await TestCluster.runHosts { _ in
      Sum()
    } body: { hosts in
      let leader = try #require(hosts[1].registry.node.leader?.id)
      let survivor = try #require(hosts.ids.first { $0 != leader })
      try await hosts[survivor].createGroup("a", on: [survivor])
      try await hosts[survivor].group("a").write(1)
      let others = hosts.ids.filter { $0 != survivor }
      for id in others { try await hosts.isolate(id) }
      try await hosts.advance(by: .seconds(20))
      let status = try await hosts[survivor].registry.status
      #expect(status.readiness.passes && [status].unreachedLeader == nil)
      try await hosts.heal()
    }
  }

  @Test("A backup goes through a pipe, unless it is a host's or the reader ends")
  func pipe() async throws {
    func shell(_ line: String, _ address: String, in directory: String) async throws -> String {
      let script = #"PATH="$0:$PATH"; cd "$1"; export RAFTCTL_ADDR=$2 RAFTCTL_TIMEOUT=2m; "# + line
      let child = try await ChildProcess.start(
        "/bin/sh", ["-c", script, CurrentExecutable.sibling(""), directory, address],
        standardError: "/dev/null")
      _ = await child.end(within: Self.limit)
      return child.output
    }
    try await Self.with(servers: 1) { servers, addresses, directory in
      try await servers[0].write(1, within: Self.limit)
      let line = "raftctl backup - | cat > copy; raftctl backup verify copy; ls"
      let output = try await shell(line, addresses[0], in: directory)
      #expect(
        output.hasPrefix("copy: backup of Sum") && output.hasSuffix("\n0\ncopy\n"), "\(output)")
      // With the address from the environment, a forgotten word neither replaces a backup nor names one.
      let slips = "raftctl backup copy; echo $?; raftctl backup a:1; echo $?"
      #expect(try await shell(slips, addresses[0], in: directory) == "64\n64\n")
      // The reader is gone before raftctl starts.
      let closed = "mkfifo pipe; exec 3<> pipe 4> pipe 3<&-; raftctl backup - >&4; echo $?"
      #expect(try await shell(closed, addresses[0], in: directory) == "1\n")
    }
    try await withHosts(1) { _, peers, directory in
      let status = try await shell("raftctl backup -; echo $?", peers[0], in: directory)
      #expect(status == "2\n")
    }
  }
}
