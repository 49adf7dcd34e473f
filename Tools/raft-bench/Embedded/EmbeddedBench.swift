import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftPlatform
import RaftService
import RaftServing
import RaftSockets
import Synchronization

/// Measures the calls of an application that embeds a server, beside libraft and etcd.
struct EmbeddedBench: Sendable {
  enum Call: String, CaseIterable {
    case operation, key, follower, event, subscriber, client, query, mix
    case serverQuery = "server-query"
    case transfer
    case plainTransfer = "plain-transfer"
    case groups
    #if SQLite
    case sql
    case sqlGroups = "sql-groups"
    case sqlRow = "sql-row"
    case sqlRowClient = "sql-row-client"
    case sqlList = "sql-list"
    case sqlListClient = "sql-list-client"
    #endif
    case write, node, batch, libraft
    case libraftCalls = "libraft-calls"
    case etcdRange = "etcd-range"
    case etcdMix = "etcd-mix"

    var isOfLibraft: Bool { self == .libraft || self == .libraftCalls }
    var isOfEtcd: Bool { self == .etcdRange || self == .etcdMix }
  }

  private typealias Row = (system: String, figures: Figures)

  let options: ClusterOptions
  private let calls: [Call]
  private let groupCount: Int
  private let via: ReadLoad.Target
  /// The program that `.ci/programs/libraft.c` was compiled to.
  private let libraft: String?
  /// The directory to which each call is also measured with an archived log.
  private let archive: String?
  /// The command that then uploads the files.
  private let upload: String?
  /// The number of writes whose instructions are counted; `nil` to measure rates.
  private let operations: Int?

  init(_ arguments: Arguments) throws {
    self.options = try Self.options(in: arguments)
    self.operations = try arguments.magnitude("operations", in: 1...10_000_000_000)
    self.groupCount = try Self.groupCount(in: arguments)
    self.via = try arguments.choice("via") ?? .leader
    (self.libraft, self.archive) = (arguments.value("libraft"), arguments.value("archive"))
    self.upload = arguments.value("upload")
    _ = try Self.schedule(in: arguments)
    self.calls = try Self.calls(in: arguments, hasEtcd: ServerSystem.etcd.isInstalled)
  }

  /// The rows to measure; by default, all that this machine can.
  static func calls(in arguments: Arguments, hasEtcd: Bool) throws -> [Call] {
    let hasLibraft: Bool = arguments.has("libraft")
    guard let list = arguments.value("calls") else {
      guard !arguments.has("operations") else { return [.write] }
      return Call.allCases.filter { (hasLibraft || !$0.isOfLibraft) && (hasEtcd || !$0.isOfEtcd) }
    }
    let calls: [Call] = try list.split(separator: ",", omittingEmptySubsequences: false).map {
      try arguments.choice(String($0), for: "calls")
    }
    guard hasLibraft || !calls.contains(where: \.isOfLibraft) else {
      throw arguments.error("the rows of libraft need --libraft")
    }
    guard hasEtcd || !calls.contains(where: \.isOfEtcd) else {
      throw arguments.error("the rows of etcd need the program etcd on the PATH")
    }
    return calls
  }

  static func options(in arguments: Arguments) throws -> ClusterOptions {
    var options = try ClusterOptions(arguments)
    if !arguments.has("seconds") { options.seconds = 4 }
    if !arguments.has("clients") { options.clients = [4, 256] }
    return options
  }

  static func groupCount(in arguments: Arguments) throws -> Int {
    try arguments.magnitude("groups", in: 1...100_000) ?? 1000
  }

  func run(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    try await self.options.inDirectory(until: stop) { directory, loop throws(Failure) in
      var rows: [Row] = []
      for clients in self.options.clients {
        rows += try await outcome { try await self.rows(clients, in: directory, on: loop) }.get()
      }
      if let plot = self.options.plot, !Output.write(Chart.svg([self.chart(rows)]), toFile: plot) {
        throw Failure(.unusable, "'\(plot)' could not be written: \(systemMessage(errno))")
      }
      return self.options.report(rows)
    }
  }

  /// The schedule of the rows with an archived log; with an upload, it has the interval of the template.
  static func schedule(in arguments: Arguments) throws(UsageError) -> BackupSchedule? {
    let command: String? = arguments.value("upload")
    guard let directory = arguments.value("archive") else {
      guard command == nil else { throw arguments.error("--upload needs --archive") }
      return nil
    }
    guard let command else { return BackupSchedule(in: directory, logEvery: .seconds(1)) }
    var schedule = BackupSchedule(in: directory, logEvery: .seconds(10))
    do { schedule.upload = try BackupUpload(commandLine: command) } catch {
      throw arguments.error("--upload: \(error.message)")
    }
    return schedule
  }

  /// The medians of alternating runs.
  private func rows(_ clients: Int, in directory: String, on loop: EventLoop) async throws -> [Row]
  {
    let kinds = self.calls.flatMap { call -> [(call: Call, archive: String?)] in
      [(call, nil)]
        + (self.archive == nil || call.isOfLibraft || call.isOfEtcd || self.operations != nil
          ? [] : [(call, self.archive)])
    }
    var runs = kinds.map { _ in [Figures]() }
    for _ in 0..<(self.operations == nil ? self.options.rounds : 1) {
      for (index, (call, archive)) in kinds.enumerated() {
        let data = TemporaryDirectory(existing: "\(directory)/run")
        mkdir(data.path, 0o700)
        defer { data.remove() }
        if let operations {
          runs[index].append(try await self.count(operations, of: call, clients, in: data.path))
        } else if call.isOfEtcd {
          let reads = EtcdReads(
            load: ReadLoad(call, self.options), options: self.options, via: self.via, loop: loop)
          runs[index].append(try await reads.measure(clients: clients, in: data.path))
        } else {
          runs[index].append(
            try await self.measure(call, clients, in: data.path, archivingTo: archive))
        }
      }
    }
    return zip(kinds, runs).map { kind, runs in
      let medians: Figures = runs[0].enumerated().map { index, figure in
        (figure.name, [Measured].median(runs.map { $0[index].value }))
      }
      return (
        kind.call.rawValue
          + (kind.archive == nil ? "" : self.upload == nil ? ", archived" : ", uploaded"),
        [("clients", Double(clients))] + medians
      )
    }
  }

  private func measure(
    _ call: Call, _ clients: Int, in directory: String, archivingTo archive: String?
  ) async throws -> Figures {
    let servers = ServerList<Int>()
    let locations = try (1...3).map {
      try self.options.ports.location(of: $0 - 1, data: "\(directory)/\($0)")
    }
    let program = try (call.isOfLibraft ? self.libraft : nil) ?? CurrentExecutable.path()
    var command =
      [
        program, "serve-embedded", "--call", call.rawValue, "--parent", "\(getpid())",
        "--peers", locations.map { "\($0.raft)" }.joined(separator: ","), "--clients", "\(clients)",
        "--seconds", "\(self.options.seconds)", "--keys", "\(self.options.keys)",
        "--value-bytes", "\(self.options.valueBytes)", "--groups", "\(self.groupCount)",
      ] + (archive.map { ["--archive", $0] + (self.upload.map { ["--upload", $0] } ?? []) } ?? [])
    if !call.isOfLibraft { command += ["--via", self.via.rawValue] }
    for (id, location) in zip(1..., locations) {
      servers.add(
        ServerProcess(id, at: location) { [command] in
          command + ["--id", "\(id)", "--data", $0.data]
        })
    }
    let result = await outcome { try await self.figures(of: servers) }
    await servers.killAll()
    do { return try result.get() } catch { throw Failure(.failed, "\(error)\n\(servers.logTails)") }
  }

  private func figures(of servers: ServerList<Int>) async throws -> Figures {
    var children: [ChildProcess] = []
    for server in servers.all { children.append(try await server.launch()) }
    func usage() -> (time: Int64, sleeps: Int) {
      children.reduce((0, 0)) {
        ($0.0 + raft_processor_time($1.pid), $0.1 + Self.sleeps(of: $1.pid))
      }
    }
    _ = await children[0].line(within: .seconds(120))
    let before = usage()
    try await ContinuousClock().sleep(for: .seconds(self.options.seconds))
    let line = try await servers.find("the figures", within: .seconds(60)) {
      children[0].output.split(separator: "\n").dropFirst().first
    }
    let figures: Figures = line.split(separator: ",").compactMap {
      let words = $0.split(whereSeparator: \.isWhitespace)
      return words.last.flatMap { Double($0) }.map { (String(words[0]), $0) }
    }
    let (after, writes) = (usage(), max(figures["writes"], 1))
    return figures + [
      ("cpuMicrosecondsPerWrite", Double(after.time - before.time) / 1e3 / writes),
      ("sleepsPerWrite", Double(after.sleeps - before.sleeps) / writes),
    ]
  }

  /// How often the threads that a process has now have waited for something.
  private static func sleeps(of process: Int32) -> Int {
    let threads = (try? SystemFileSystem().names(in: "/proc/\(process)/task")) ?? []
    return threads.reduce(0) { sum, thread in
      let status = FileContent.bytes(of: "/proc/\(process)/task/\(thread)/status") ?? []
      let words = String(decoding: status, as: UTF8.self).split(whereSeparator: \.isWhitespace)
      let count = words.drop { $0 != "voluntary_ctxt_switches:" }.dropFirst().first
      return sum + (count.flatMap { Int($0) } ?? 0)
    }
  }

  private func chart(_ rows: [Row]) -> Chart {
    let curves = [Call.operation, .libraftCalls, .batch, .libraft].filter(self.calls.contains).map {
      call in
      Chart.Curve(
        name: call.rawValue,
        values: rows.filter { $0.system == call.rawValue }.map { $0.figures["writesPerSecond"] })
    }
    return Chart(
      title: "Durable writes a second on three servers", axis: "writes in flight",
      labels: self.options.clients.map { "\($0)" }, curves: curves, unit: "", isLinear: true)
  }

  /// Lets each client make one call after another; the closures get the number of the call.
  static func load(
    clients: Int, commands: Int = 1, while isWanted: @escaping @Sendable (Int) -> Bool,
    _ write: @escaping @Sendable (Int) async throws -> Void
  ) async throws -> Figures {
    let (tally, before) = (Load.Tally(), ProcessFigures())
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 0..<clients {
        group.addTask {
          while case let number = tally.taken.add(1, ordering: .relaxed).oldValue, isWanted(number)
          {
            let start = ProcessFigures.monotonic()
            try await write(number)
            tally.latencies.withLock { $0.add(ProcessFigures.monotonic() - start) }
          }
        }
      }
    }
    let (after, latencies) = (ProcessFigures(), tally.latencies.withLock { $0 })
    // Each client has taken one number that it did not write.
    let writes = Double((tally.taken.load(ordering: .relaxed) - clients) * commands)
    return [
      ("writes", writes), ("writesPerSecond", writes * 1e9 / Double(after.time - before.time)),
      ("p50Microseconds", Double(latencies.latency(0.5)) / 1e3),
      ("p99Microseconds", Double(latencies.latency(0.99)) / 1e3),
      ("longestMicroseconds", Double(latencies.latency(1)) / 1e3),
      ("allocations", Double(after.allocations - before.allocations)),
    ]
  }
}

extension Figures {
  subscript(name: String) -> Double { self.first { $0.name == name }?.value ?? 0 }
}
