import RaftCluster
import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftFiles
import TestNodes
import TestPace
import Testing

@testable import RaftService

@Suite("Backups of whole hosts", .serialized, .realTime, .timeLimit(.minutes(5)))
struct HostBackupTests {
  private static let limit = LoopbackSite.limit
  private static let files = SystemFileSystem()
  private static let names = [
    "a", "A", ".", "..", "../up", "/root", "manifest", "1.backup", "Ä 🙂",
    String(repeating: "é", count: 128),
  ]

  /// Calls the body with a backup in which each group has its position in `names`.
  private static func withBackup(
    of names: [String], _ body: (_ path: String) async throws -> Void
  ) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-backups-")
    defer { directory.remove() }
    let path = "\(directory.path)/backup"
    try await Hosts.with(1) { hosts in
      for (index, name) in names.enumerated() {
        try await hosts[1].createGroup(name)
        try await hosts.write(index, to: name, at: 1, key: "k")
      }
      try await hosts[1].backUp(to: path)
    }
    try await body(path)
  }

  private static func server(of name: String, in hosts: Hosts) async throws -> Int {
    let servers = try await hosts[hosts.numbers[0]].servers(of: name)
    return try #require(servers.map { Int($0.id.rawValue) }.first(where: hosts.numbers.contains))
  }

  private static func read(_ name: String, in hosts: Hosts) async throws -> [Int] {
    try await hosts.read(name, at: self.server(of: name, in: hosts))
  }

  /// Loses each call for which the condition holds, after it has had its effect.
  private static func client(
    of host: RaftHost<Entries>, _ isLost: @escaping @Sendable (HostBackupCall) async throws -> Bool
  ) -> HostBackupClient {
    HostBackupClient(limit: Self.limit, clock: host.clock) { call in
      let response = await host.respond(to: call)
      if try await isLost(call) { throw ClusterError(.invalid, "the client has crashed") }
      return response
    }
  }

  @Test("Groups of any name and on any servers are backed up, and spread over another cluster")
  func roundTrip() async throws {
    try await Hosts.with(5) { old in
      for (index, name) in Self.names.enumerated() {
        try await old[1].createGroup(name)
        try await old.write(index, to: name, at: Self.server(of: name, in: old), key: "k")
      }
      try await old.stop(5)
      let path = try "\(old.directory)/backup"
      let info = try await old[1].backUp(to: path + "/", retryingFor: Self.limit)
      #expect(info.groups.map(\.name) == Self.names.sorted())
      #expect(info.groups.contains { $0.backup.node != 1 })
      #expect(try await HostBackupInfo.verify(path) == info)
      #expect(try Self.files.names(in: path).count == Self.names.count + 1)
      for path in try [path, "", "\(old.directory)/none/backup"] {
        await #expect(throws: StorageError.self) { try await old[1].backUp(to: path) }
      }
      try await old.abandon()
      try await Hosts.with(4) { new in
        #expect(try await new[2].restore(from: path, retryingFor: Self.limit) == [])
        for (index, name) in Self.names.enumerated() {
          let id = try await Self.server(of: name, in: new)
          #expect(try await new.write(index, to: name, at: id, key: "k") == 1)
          try await new.write(99, to: name, at: id)
        }
        try await new.until { $0.allSatisfy { $0.replicaCount < Self.names.count } }
        #expect(
          try await new[3].restore(from: path, retryingFor: Self.limit) == Self.names.sorted())
        for (index, name) in Self.names.enumerated() {
          #expect(try await Self.read(name, in: new) == [index, 99])
        }
      }
    }
  }

  @Test("Groups may be removed, replaced, moved and created during a backup")
  func changes() async throws {
    try await Hosts.with { hosts in
      let host = try hosts[1]
      for name in ["gone", "moved", "replaced"] {
        try await host.createGroup(name, on: [2])
        try await hosts.write(1, to: name, at: 2)
      }
      let seen = Guarded<Set<String>>([])
      let client = Self.client(of: host) { call in
        guard case .locate(let name, _) = call, seen.withLock({ $0.insert(name).inserted }) else {
          return false
        }
        if name == "moved" {
          try await host.moveGroup(name, to: [3])
          try await host.createGroup("new")
        } else {
          try await host.removeGroup(name)
        }
        if name == "replaced" {
          try await host.createGroup(name, on: [1])
          try await hosts.write(2, to: name, at: 1)
        }
        return false
      }
      let path = try "\(hosts.directory)/backup"
      let info = try await hosts.wait(for: hosts.task { try await client.backUp(to: path) })
      #expect(info.groups.map(\.name) == ["moved", "replaced"])
      try await host.removeGroup("moved")
      try await host.createGroup("moved", restoring: path)
      try await host.createGroup("copy", restoring: HostBackupInfo.file(of: "replaced", in: path))
      #expect(try await [hosts.read("moved", at: 1), hosts.read("copy", at: 1)] == [[1], [2]])
      await #expect(throws: StorageError.self) {
        try await host.createGroup("gone", restoring: path)
      }
    }
  }

  @Test("A restore that crashes hides no group, and is continued after a restart", arguments: 0..<3)
  func interrupted(step: Int) async throws {
    try await Self.withBackup(of: ["a", "b"]) { path in
      try await Hosts.with { hosts in
        let client = Self.client(of: try hosts[1]) { call in
          switch call {
          case .locate: step == 0
          case .relay(.upload, _, _): step == 1
          case .relay(.fill, _, _): step == 2
          default: false
          }
        }
        await #expect(throws: HostBackupError.self) {
          try await hosts.wait(for: hosts.task { try await client.restore(from: path) })
        }
        #expect(try await !hosts[2].createGroup("b"))
        try await hosts.stopAll()
        for id in 1...3 { try await hosts.start(id) }
        let write = hosts.task { try await hosts.write(7, to: "b", at: 2) }
        try await hosts[3].restore(from: path, retryingFor: Self.limit)
        #expect(try await hosts.wait(for: write) == 2)
        #expect(try await [hosts.read("a", at: 1), hosts.read("b", at: 1)] == [[0], [1, 7]])
        for id in 1...3 {
          for log in try hosts[id].store.groups {
            #expect(try Self.files.status(of: "\(log.directory)/restore") == nil)
          }
        }
      }
    }
  }

  @Test("A group that was created empty, or whose file is bad, is named; the others are restored")
  func conflicts() async throws {
    try await Self.withBackup(of: ["made", "swapped", "missing", "well"]) { path in
      try Self.files.rename("\(path)/3.backup", to: "\(path)/2.backup")
      let fault = await #expect(throws: StorageError.self) {
        try await HostBackupInfo.verify(path)
      }
      #expect(fault?.kind == .corrupted && fault?.message.contains("'missing'") == true)
      try await Hosts.with(1) { hosts in
        try await hosts[1].createGroup("made")
        try await hosts.write(9, to: "made", at: 1)
        let error = await #expect(throws: HostBackupError.self) {
          try await hosts[1].restore(from: path, retryingFor: Self.limit)
        }
        #expect(error?.groups.keys.sorted() == ["made", "missing", "swapped"])
        #expect(try await [hosts.read("made", at: 1), hosts.read("well", at: 1)] == [[9], [3]])
        #expect(try await !hosts[1].createGroup("swapped"))
        try await hosts.abandon()
      }
    }
  }

  @Test(
    "Nothing is sent while another replica is being restored, or does not respond",
    arguments: [HostBackupCall.Response.filling, .failed(ClusterError(.unavailable, "down"))])
  func otherReplica(state: HostBackupCall.Response) async throws {
    try await Self.withBackup(of: ["a"]) { path in
      let client = HostBackupClient(limit: .zero) { call in
        switch call {
        case .locate:
          .located(.init(number: 1, servers: [1, 2], restorer: 1, hasLostMajority: false))
        case .relay(.probe, _, let server): server == 1 ? .empty : state
        default: .filled
        }
      }
      await #expect(throws: HostBackupError.self) { try await client.restore(from: path) }
    }
  }

  @Test("A restore gives up a replica that never finishes reading the backup")
  func endlessFill() async throws {
    try await Self.withBackup(of: ["a"]) { path in
      let clock = ManualClock()
      let client = HostBackupClient(limit: Self.limit, clock: clock) { call in
        clock.advance(by: .seconds(10))
        guard case .locate = call else { return .filling }
        return .located(.init(number: 1, servers: [1], restorer: 1, hasLostMajority: false))
      }
      let error = await #expect(throws: HostBackupError.self) {
        try await client.restore(from: path)
      }
      #expect(error?.groups["a"]?.contains("still restoring") == true)
    }
  }

  @Test("A first replica that has lost its disk is filled by its group, not from the backup")
  func lostRestorer() async throws {
    try await Self.withBackup(of: ["a"]) { path in
      try await Hosts.with(3) {
        $0.server.restore = path
      } body: { hosts in
        for id in 1...3 { try await hosts.write(id, to: "a", at: id) }
        let first = try await hosts[1].lookUp("a", within: .seconds(30)).assignments[0].server
        try await hosts.stop(Int(first.rawValue), losingDisk: true)
        try await hosts.start(Int(first.rawValue))
        #expect(try await hosts[1].restore(from: path, retryingFor: Self.limit) == ["a"])
        try await hosts.wait {
          (try? await hosts.read("a", at: Int(first.rawValue))) == [0, 1, 2, 3]
        }
        #expect(hosts.count(ofMessage: "backup restored") == 1)
      }
    }
  }

  @Test(
    "With the option, no server can create an empty group first, and restarts restore nothing",
    arguments: TestDepth.cases([false, true], sample: [false]))
  func atStart(isEverywhere: Bool) async throws {
    try await Self.withBackup(of: Self.names) { path in
      let starts = Guarded(0)
      try await Hosts.with(4, areStarted: false) { options in
        let isLast = starts.withLock { exchange(&$0, with: $0 + 1) } % 4 == 3
        options.server.restore = isEverywhere || isLast ? path : nil
      } body: { hosts in
        for id in 1...4 { try await hosts.start(id) }
        for (index, name) in Self.names.enumerated().reversed() {
          #expect(try await !hosts[1].createGroup(name))
          // The first write waits for all groups that are restored before its own.
          let replica = try await hosts[Self.server(of: name, in: hosts)].group(
            name)
          #expect(try await replica.write(99, within: Self.limit * Self.names.count) == 2)
          #expect(try await Self.read(name, in: hosts) == [index, 99])
        }
        let count = isEverywhere ? 4 : 1
        try await hosts.wait { hosts.count(ofMessage: "no group is left to restore") == count }
        try await hosts.until { $0.allSatisfy { $0.replicaCount < Self.names.count } }
        for name in ["a", "A"] { try await hosts[1].removeGroup(name) }
        _ = try await hosts[1].respond(to: .locate("A", isReserving: true))
        try await hosts.stopAll()
        for id in 1...4 { try await hosts.start(id) }
        try await hosts.wait {
          hosts.count(ofMessage: "no group is left to restore") == 2 * count
        }
        await expectError(.notFound) { _ = try await hosts[1].group("a") }
        #expect(try await Self.read(".", in: hosts) == [2, 99])
        #expect(hosts.count(ofMessage: "backup restored") == Self.names.count)
        try await hosts.abandon()
      }
    }
  }

  @Test("Restored groups have their replicas in different zones", arguments: [false, true])
  func zones(isAtStart: Bool) async throws {
    try await Self.withBackup(of: ["a", "b", "c", "d"]) { path in
      try await Hosts.with(4) {
        $0.server.zone =
          ["a", "a", "b", "c"][$0.server.peers.firstIndex(of: $0.server.address) ?? 0]
        $0.server.restore = isAtStart ? path : nil
      } body: { hosts in
        if !isAtStart { try await hosts[1].restore(from: path, retryingFor: Self.limit) }
        for (index, name) in ["a", "b", "c", "d"].enumerated() {
          #expect(try await Self.read(name, in: hosts) == [index])
          let servers = try await hosts[1].servers(of: name)
          #expect(servers.compactMap(\.zone).sorted() == ["a", "b", "c"])
        }
      }
    }
  }

  @Test("With the option, a restore continues after all servers have stopped")
  func continuedAtStart() async throws {
    try await Self.withBackup(of: ["a", "b"]) { path in
      let isHidden = Guarded(false)
      try await Hosts.with(3, areStarted: false) { options in
        options.server.restore = path
        let logger = options.server.logger
        options.server.logger = NodeLogger { record in
          if record.message == "groups reserved" {
            try? Self.files.rename("\(path)/2.backup", to: "\(path)/hidden")
          }
          if record.message == "restore is incomplete" { isHidden.withLock { $0 = true } }
          logger.log(record.level, record.message)
        }
      } body: { hosts in
        for id in 1...3 { try await hosts.start(id) }
        try await hosts.wait { isHidden.withLock { $0 } }
        try await hosts.stopAll()
        try Self.files.rename("\(path)/hidden", to: "\(path)/2.backup")
        for id in 1...3 { try await hosts.start(id) }
        #expect(try await [hosts.read("a", at: 1), hosts.read("b", at: 3)] == [[0], [1]])
      }
    }
  }

  @Test("A host with a corrupt backup fails, and forms no empty cluster")
  func corruptAtStart() async throws {
    try await Self.withBackup(of: ["a"]) { path in
      try Self.files.remove("\(path)/1.backup")
      for path in [path, "\(path)/manifest", "\(path)/none"] {
        await #expect(throws: NodeFailure.self) {
          try await withSingleHost { _ in
            Entries()
          } configure: {
            ($0.server.restore, $0.server.logger) = (path, NodeLogger { _ in })
          } body: { host in
            try await host.createGroup("a", within: Self.limit)
          }
        }
      }
    }
  }
}
