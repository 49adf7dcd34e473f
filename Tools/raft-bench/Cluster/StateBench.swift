import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftJSON
import RaftPlatform
import RaftServing

/// What a large state costs three servers of an application on SQLite, or of `raft-kv --store sqlite`.
struct StateBench: Sendable {
  private static let writers = 64
  private static let rowBytes = 256
  /// The state is filled with longer values, which is quicker.
  private static let fillBytes = 2000

  /// The sizes of the state, ascending.
  private let sizes: [Int]
  private let options: ClusterOptions
  private var system: ServerSystem { self.options.program == nil ? .sql : .raftKV }

  init(_ arguments: Arguments) throws {
    var options = try ClusterOptions(arguments)
    options.seconds = try arguments.magnitude("seconds", in: 1...3600) ?? 10
    options.serverOptions += ["--store", "sqlite"]
    self.options = options
    self.sizes =
      try ClusterOptions.list("sizes", of: arguments, in: 1_000_000...100_000_000_000)?.sorted()
      ?? [500_000_000, 5_000_000_000]
  }

  /// Measures, and reports; no process and no file is left, whatever happens.
  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.inDirectory(until: stop) { directory, loop throws(Failure) in
      let group = try ServerGroup(self.system, self.options, through: nil, in: directory, on: loop)
      let result = await outcome { try await self.measure(group, in: directory, on: loop) }
      await group.end()
      return self.report(try result.get())
    }
  }

  private func measure(_ group: ServerGroup, in directory: String, on loop: EventLoop) async throws
    -> [Figures]
  {
    var peer: Figures = []
    // It rejects concurrent writes, and so is fastest with one writer.
    for writers in [1, Self.writers] {
      let rate = try await Dqlite(in: "\(directory)/dqlite-\(writers)")?.insertsPerSecond(
        writers: writers, valueBytes: Self.rowBytes, seconds: self.options.seconds)
      if let rate { peer.append(("dqliteWith\(writers)", rate)) }
    }
    try await group.start()
    let rate = try await self.insert(into: group, on: loop).operationsPerSecond
    var rows: [Figures] = [[("insertsPerSecond", rate)] + peer]
    if let best = peer.map(\.value).max() { rows[0].append(("timesDqlite", rate / best)) }
    let progress = ProgressLine()
    defer { progress.clear() }
    var diskPeak = 0.0
    for size in self.sizes {
      while case let files = Self.sizes(of: group), files.database < Double(size) {
        progress.show("\(Int(files.database / 1e6)) of \(size / 1_000_000) MB")
        diskPeak = max(diskPeak, files.all - 1.2 * files.database)
        _ = try await self.insert(into: group, bytes: Self.fillBytes, for: .seconds(1), on: loop)
      }
      let (files, memory) = (Self.sizes(of: group), Double(group.peakMemory) / 0x1p20)
      rows.append(
        [
          ("databaseMB", files.database / 1e6), ("directoryMB", files.all / 1e6),
          ("peakMBBeyond1.2xDatabase", max(diskPeak, files.all - 1.2 * files.database) / 1e6),
          ("peakMemoryMiB", memory),
        ] + (try await self.interruptions(of: group, on: loop)))
    }
    progress.show("a new member")
    return rows + [try await self.addMember(to: group, in: directory, on: loop)]
  }

  /// Writes new rows under random keys.
  private func insert(
    into group: ServerGroup, bytes: Int = Self.rowBytes, for time: Duration? = nil,
    on loop: EventLoop
  ) async throws(Failure) -> ClientLoad.Outcome {
    let plan = ClientLoad.Plan(
      system: self.system, servers: try await group.targets(), security: nil, clients: Self.writers,
      sessions: [], valueBytes: bytes, keys: 1 << 48, reads: 0, isFilling: false,
      limit: time ?? .seconds(self.options.seconds))
    return try await ClientLoad.run(plan, on: loop)
  }

  /// The medians of how long a snapshot and a restart after SIGKILL take, each right after a load.
  private func interruptions(of group: ServerGroup, on loop: EventLoop) async throws -> Figures {
    var (snapshots, restarts) = ([Double](), [Double]())
    for _ in 0..<5 {
      _ = try await self.insert(into: group, for: .seconds(1), on: loop)
      let leader = try await group.leader()
      guard let server = group.servers.all.first(where: { $0.api != leader }) else { break }
      let end = try await group.index("last_applied", at: leader)
      await server.kill()
      var start = ContinuousClock.now
      try await server.launch()
      try await group.wait(for: "last_applied", toReach: end, at: server.api)
      restarts.append((.now - start) / .seconds(1))
      start = .now
      _ = await group.ask(leader, "/trigger/snapshot", "{}")
      try await group.wait(for: "snapshot", toReach: end, at: leader)
      snapshots.append((.now - start) / .seconds(1))
    }
    return [("snapshotSeconds", snapshots), ("restartSeconds", restarts)].map {
      ($0, $1.sorted()[$1.count / 2])
    }
  }

  /// Adds a learner under load, and compares the rate until it has caught up with that before.
  private func addMember(to group: ServerGroup, in directory: String, on loop: EventLoop)
    async throws
    -> Figures
  {
    let before = try await self.insert(into: group, on: loop).operationsPerSecond
    let location = try ServerLocation(data: "\(directory)/new")
    let command = try self.system.command(
      of: 4, at: location, peers: group.peers + [location.raft], directory: directory,
      self.options)
    let server = ServerProcess(4, at: location) { _ in command }
    group.servers.add(server)
    try await server.start()
    let leader = try await group.leader()
    let member = #"{"node_id":4,"api_addr":"\#(location.api)","raft_addr":"\#(location.raft)"}"#
    // An application joins by itself, and does not know this request.
    async let _ = group.ask(leader, "/add-learner", member)
    var (operations, seconds, end) = (0, 0.0, UInt64.max)
    // It has caught up when it is less than a second behind.
    while try await group.index("last_applied", at: location.api) < end {
      guard seconds < 3600 else { throw Failure(.failed, "the new member did not catch up") }
      end = try await group.index("last_applied", at: leader)
      let outcome = try await self.insert(into: group, for: .seconds(1), on: loop)
      operations += outcome.operations
      seconds += Double(outcome.nanoseconds) / 1e9
    }
    let transfers = server.logLines.count { $0.contains("snapshot installed") }
    return [
      ("newMemberSeconds", seconds), ("transfers", Double(transfers)), ("insertsBefore", before),
      ("shareOfRate", Double(operations) / seconds / before),
      ("peakMemoryMiB", Double(group.peakMemory) / 0x1p20),
    ]
  }

  /// The largest database and directory of the servers, in bytes.
  private static func sizes(of group: ServerGroup) -> (database: Double, all: Double) {
    let sizes = group.servers.all.map { DiskUsage(of: $0.data) }
    return (sizes.map(\.databases).max() ?? 0, sizes.map(\.all).max() ?? 0)
  }

  private func report(_ rows: [Figures]) -> Report {
    guard self.options.format == .json else { return Report(output: rows.map(\.text).joined()) }
    var writer = JSONWriter()
    writer.array(rows) { writer, row in
      writer.object { for (name, value) in row { $0.member(name, Figure(value)) } }
    }
    return Report(output: String(decoding: writer.finish(), as: UTF8.self) + "\n")
  }
}

extension ServerGroup {
  /// The index of a position in a server's metrics; 0 if it has none or does not respond.
  fileprivate func index(_ name: String, at address: SocketAddress) async throws -> UInt64 {
    try Task.checkCancellation()
    guard let body = await self.ask(address, "/metrics", nil) else { return 0 }
    return (try? JSONDocument(body).root["Ok"][name]["index"].uint64()) ?? 0
  }

  /// Asks without a pause, since the wait is measured.
  fileprivate func wait(for name: String, toReach index: UInt64, at address: SocketAddress)
    async throws
  {
    let deadline = ContinuousClock.now + .seconds(120)
    while try await self.index(name, at: address) < index {
      guard .now < deadline else { throw Failure(.failed, "timeout: \(name) at \(address)") }
      try await ContinuousClock().sleep(for: .milliseconds(2))
    }
  }
}

/// Three servers of dqlite's own benchmark, whose writers are in the leader.
private struct Dqlite {
  private let program: String
  private let directory: String

  /// `nil` if it is not installed.
  init?(in directory: String) {
    guard let program = ServerSystem.path(of: "dqlite-benchmark") else { return nil }
    (self.program, self.directory) = (program, directory)
  }

  func insertsPerSecond(writers: Int, valueBytes: Int, seconds: Int) async throws -> Double {
    let addresses = try (0..<3).map { _ in "\(try ServerLocation(data: "").api)" }
    let driver = [
      "--driver", "--cluster", addresses.joined(separator: ","), "--workers", "\(writers)",
      "--duration", "\(seconds)", "--key-size", "16", "--value-size", "\(valueBytes)",
    ]
    var children: [ChildProcess] = []
    defer { for child in children { child.signal(SIGKILL) } }
    for address in addresses {
      let words = ["--pdeathsig", "KILL", self.program, "--dir", self.directory, "--db", address]
      let role = children.isEmpty ? driver : ["--join", addresses[0]]
      children.append(
        try await ChildProcess.start("/usr/bin/setpriv", words + role, standardError: "/dev/null"))
    }
    guard await children[0].end(within: .seconds(seconds + 120)) == .exited(0) else {
      throw Failure(.failed, "dqlite-benchmark failed")
    }
    // Each writer's file begins with "n COUNT", which leaves out its errors.
    let (files, results) = (SystemFileSystem(), "\(self.directory)/\(addresses[0])/results")
    let counts = try files.names(in: results).map { name in
      let words = String(decoding: try files.readFile(at: "\(results)/\(name)"), as: UTF8.self)
        .split(whereSeparator: \.isWhitespace)
      return words.dropFirst().first.flatMap { Double($0) } ?? 0
    }
    return counts.reduce(0, +) / Double(seconds)
  }
}
