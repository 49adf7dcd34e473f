import RaftCommandLine
import RaftPlatform
import RaftSockets

/// Clients that call etcd over gRPC: the streams of the load tool h2load.
///
/// The tool repeats one message, so all calls are writes or all are reads, of the first key.
struct GRPCLoad: Sendable {
  /// The path of h2load.
  let program: String
  /// Where its files go.
  let directory: String

  /// The tool's version, such as "nghttp2/1.52.0".
  func version() async throws(Failure) -> String {
    let child = try await ChildProcess.start(
      self.program, ["--version"], standardError: "/dev/null")
    let line = await child.line(within: .seconds(30))
    return line?.split(separator: " ").last.map(String.init) ?? "unknown"
  }

  /// Runs the clients of a plan; ends early if the task is cancelled.
  func run(_ plan: ClientLoad.Plan) async throws(Failure) -> ClientLoad.Outcome {
    let files = ["message", "headers", "times", "errors"].map { "\(self.directory)/h2load-\($0)" }
    let (message, headers, times, errors) = (files[0], files[1], files[2], files[3])
    defer { for file in files { unlink(file) } }
    try Self.write(Self.message(valueBytes: plan.reads > 0 ? nil : plan.valueBytes), to: message)
    let (connections, streams) = Self.spread(plan.clients)
    let words = [
      self.program, "--verbose", "--clients=\(connections)", "--max-concurrent-streams=\(streams)",
      "--duration=\(plan.limit.components.seconds)", "--data=\(message)", "--log-file=\(times)",
      "--header=content-type: application/grpc", "--header=te: trailers",
      "http://\(plan.servers[0])\(plan.reads > 0 ? EtcdMessage.rangePath : EtcdMessage.putPath)",
    ]
    let before = Self.timeOfChildren
    let child = try await ChildProcess.start(
      "/bin/sh", ["-c", #"exec "$@" > "$0""#, headers] + words, standardError: errors)
    let ending = await child.end(within: plan.limit + .seconds(30))
    child.signal(SIGKILL)
    _ = await Task { await child.end(within: .seconds(30)) }.value
    var tally = Tally()
    Self.forEachLine(of: times) { tally.add(call: $0) }
    Self.forEachLine(of: headers) { tally.add(header: $0) }
    // The tool also succeeds if it cannot connect.
    guard ending == .exited(0), tally.calls > 0 else {
      let complaint = String(decoding: FileContent.bytes(of: errors) ?? [], as: UTF8.self)
      let how = ending == .exited(0) ? "no response" : ending?.description ?? "no end"
      throw Failure(.failed, "h2load failed with \(how)\n\(complaint)")
    }
    var outcome = tally.outcome
    outcome.nanoseconds = UInt64(plan.limit.components.seconds) * 1_000_000_000
    outcome.processorTime = Self.timeOfChildren - before
    return outcome
  }

  /// What the tool's output says about the calls.
  ///
  /// The tool takes every HTTP status 200 for a success, but gRPC fails with that status too: such
  /// a response has no message, and its `grpc-status` among the headers. The two outputs cannot be
  /// matched, so latencies include these calls.
  struct Tally {
    private(set) var calls = 0
    private var failures = 0
    private var latencies = LatencyHistogram()

    /// Counts a line of the log: start, HTTP status or -1 for a reset stream, and microseconds.
    mutating func add(call line: String) {
      let fields = line.split(whereSeparator: \.isWhitespace)
      self.calls += 1
      guard fields.count >= 3, fields[1] == "200", let microseconds = UInt32(fields[2]) else {
        self.failures += 1
        return
      }
      self.latencies.add(UInt64(microseconds) * 1000)
    }

    /// Counts a line of the verbose output, such as "[stream_id=3] grpc-status: 14".
    mutating func add(header line: String) {
      let fields = line.utf8.split { $0 <= UInt8(ascii: " ") }
      guard fields.count == 3, fields[1].elementsEqual("grpc-status:".utf8) else { return }
      if !fields[2].elementsEqual("0".utf8) { self.failures += 1 }
    }

    var outcome: ClientLoad.Outcome {
      ClientLoad.Outcome(
        operations: max(0, self.calls - self.failures), errors: self.failures,
        latencies: self.latencies)
    }
  }

  /// Up to four connections with equally many streams, which are exactly so many clients.
  static func spread(_ clients: Int) -> (connections: Int, streams: Int) {
    let connections = (1...4).last { clients.isMultiple(of: $0) } ?? 1
    return (connections, clients / connections)
  }

  /// A framed `PutRequest`, or without a value a `RangeRequest`.
  static func message(valueBytes: Int?) -> [UInt8] {
    // The key that ``RequestBytes`` has for the number 0.
    let key = [UInt8](repeating: 0, count: 6)
    guard let valueBytes else { return GRPCSession.prefixed(EtcdMessage.range(key: key)) }
    let value = [UInt8](repeating: UInt8(ascii: "x"), count: valueBytes)
    return GRPCSession.prefixed(EtcdMessage.put(key: key, value: value))
  }

  /// The processor time of all child processes that have ended, in nanoseconds.
  private static var timeOfChildren: UInt64 {
    var used = tms()
    _ = times(&used)
    return UInt64(used.tms_cutime + used.tms_cstime) * 1_000_000_000
      / UInt64(sysconf(Int32(_SC_CLK_TCK)))
  }

  private static func write(_ bytes: [UInt8], to path: String) throws(Failure) {
    if let file = fopen(path, "w") {
      let isWritten = fwrite(bytes, 1, bytes.count, file) == bytes.count
      if fclose(file) == 0, isWritten { return }
    }
    throw Failure(.unusable, "'\(path)' could not be written: \(systemMessage(errno))")
  }

  private static func forEachLine(of path: String, _ body: (String) -> Void) {
    guard let file = fopen(path, "r") else { return }
    defer { fclose(file) }
    withUnsafeTemporaryAllocation(of: CChar.self, capacity: 1024) { buffer in
      while let line = fgets(buffer.baseAddress, Int32(buffer.count), file) {
        body(String(cString: line))
      }
    }
  }
}
