import RaftCommandLine
import RaftConcurrency
import TestPace
import Testing

@testable import RaftService

@Suite("Local backups of a host", .realTime, .timeLimit(.minutes(5)))
struct LocalHostBackupTests {
  @Test(
    "The last host saves what it has, and a restore reports its progress", arguments: [false, true])
  func lastHost(isRestarted: Bool) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-backups-")
    defer { directory.remove() }
    let path = "\(directory.path)/backup"
    try await Hosts.with(3) { hosts in
      for (number, name) in ["a", "b", "gone"].enumerated() {
        try await hosts[1].createGroup(name)
        try await hosts.write(number, to: name, at: 1)
      }
      try await hosts[1].removeGroup("gone")
      try await hosts.untilWellAndQuiescent()
      for number in [3, 2] { try await hosts.stop(number) }
      if isRestarted {
        try await hosts.stop(1)
        try await hosts.start(1)
        try await hosts.advance(by: .seconds(20))
      }
      let info = try await hosts[1].backUp(to: path, consistency: .local)
      #expect(info.description.hasPrefix("local backup of 2 groups"))
      try await HostBackupInfo.verify(path)
      for number in [2, 3] { try await hosts.start(number) }
    }
    try await Hosts.with(1) { hosts in
      let lines = Guarded<[String]>([])
      var client = try hosts[1].backupClient()
      client.progress = { line in lines.withLock { $0.append(line) } }
      _ = try await hosts.clock.attending { [client] in try await client.restore(from: path) }
      #expect(
        lines.withLock { $0 }.suffix(2) == ["restored 1 of 2 groups", "restored 2 of 2 groups"])
      #expect(try await hosts.read("b", at: 1) == [1])
    }
  }

  @Test("A host that has lost its disk gives none")
  func empty() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-backups-")
    defer { directory.remove() }
    try await Hosts.with(3) { hosts in
      try await hosts[1].createGroup("a")
      for number in 1...3 { try await hosts.stop(number, losingDisk: number == 1) }
      try await hosts.start(1)
      try await hosts.advance(by: .seconds(20))
      await #expect(throws: ClusterError.self) {
        try await hosts[1].backUp(to: "\(directory.path)/b", consistency: .local)
      }
      for number in [2, 3] { try await hosts.start(number) }
    }
  }

  @Test("It is incomplete without the replica of a group")
  func incomplete() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-backups-")
    defer { directory.remove() }
    try await Hosts.with(2) { hosts in
      for number in 1...2 {
        try await hosts[1].createGroup("g\(number)", on: [NodeID(UInt64(number))])
        try await hosts.write(number, to: "g\(number)", at: number)
      }
      let error = await #expect(throws: HostBackupError.self) {
        try await hosts[1].backUp(to: "\(directory.path)/b", consistency: .local)
      }
      #expect(error?.groups == ["g2": "server 1 has no replica of it"])
      #expect(try await HostBackupInfo.read("\(directory.path)/b").missing == ["g2"])
    }
  }

  @Test("The manifest omits the count of unapplied entries, which the files do not have")
  func unapplied() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-backups-")
    defer { directory.remove() }
    try await Hosts.with(1) { hosts in
      try await hosts[1].createGroup("a")
      try await hosts.write(1, to: "a", at: 1)
      var info = try await hosts[1].backUp(to: "\(directory.path)/b", consistency: .local)
      let manifest = info.manifest
      info.groups[0].backup.unappliedCount = 2
      #expect(info.manifest == manifest && info.description.contains("1 of them lack"))
    }
  }
}
