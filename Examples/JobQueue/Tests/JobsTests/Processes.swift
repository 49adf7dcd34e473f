import Foundation
import RaftHTTP
import Testing

/// Three servers and some workers, each a process of its own, in a temporary directory.
final class Processes {
  let peers: [String]
  let directory = FileManager.default.temporaryDirectory.appending(path: "jobs-\(UUID())").path
  private(set) var servers: [Process] = []
  private(set) var workers: [Process] = []
  private var suspended: [(process: Process, end: ContinuousClock.Instant)] = []
  private let log: FileHandle

  /// What the processes have printed.
  var output: String {
    (try? String(contentsOfFile: self.directory + "/log", encoding: .utf8)) ?? ""
  }

  init(workers: Int) async throws {
    self.peers = try await Self.freeAddresses()
    try FileManager.default.createDirectory(
      atPath: self.directory, withIntermediateDirectories: true)
    // Each process adds its lines at the end.
    let descriptor = open(self.directory + "/log", O_WRONLY | O_CREAT | O_APPEND, 0o600)
    self.log = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    for number in 1...3 {
      self.servers.append(try self.start(["serve", "\(number)", "server-\(number)"]))
    }
    for _ in 0..<workers { self.workers.append(try self.start(["work", "results"])) }
  }

  /// Kills a server, and starts it again over its directory.
  func restartServer(_ index: Int) throws {
    self.kill(self.servers[index])
    let number = index + 1
    self.servers[index] = try self.start(["serve", "\(number)", "server-\(number)"])
  }

  /// Kills a worker, and starts another one.
  func replaceWorker(_ index: Int) throws {
    self.kill(self.workers[index])
    self.workers[index] = try self.start(["work", "results"])
  }

  /// Suspends a worker, perhaps until another one has its job, and starts another one.
  func suspendWorker(_ index: Int, for time: Duration) throws {
    let process = self.workers[index]
    Foundation.kill(process.processIdentifier, SIGSTOP)
    self.suspended.append((process, .now + time))
    self.workers[index] = try self.start(["work", "results"])
  }

  /// Lets those workers go on whose time has come by then.
  func resumeWorkers(until time: ContinuousClock.Instant = .now) {
    for (process, end) in self.suspended where end <= time {
      Foundation.kill(process.processIdentifier, SIGCONT)
      self.workers.append(process)
    }
    self.suspended.removeAll { $0.end <= time }
  }

  /// Runs the program until it ends; returns its status.
  func run(_ arguments: String...) throws -> Int32 {
    let process = try self.start(arguments)
    process.waitUntilExit()
    return process.terminationStatus
  }

  func end() {
    for process in self.servers + self.workers + self.suspended.map(\.process) {
      self.kill(process)
    }
  }

  func removeDirectory() {
    try? FileManager.default.removeItem(atPath: self.directory)
  }

  /// What the file of a job has: a token and a step in each line.
  func lines(of job: String) throws -> [(token: UInt64, step: String)] {
    try String(contentsOfFile: self.directory + "/results/" + job, encoding: .utf8)
      .split(separator: "\n").map { line in
        let parts = line.split(separator: " ", maxSplits: 1)
        return (try #require(UInt64(parts[0])), String(parts[1]))
      }
  }

  private func kill(_ process: Process) {
    guard process.isRunning else { return }
    Foundation.kill(process.processIdentifier, SIGKILL)
    process.waitUntilExit()
  }

  /// Starts the program `jobs`, which is built beside the tests.
  private func start(_ arguments: [String]) throws -> Process {
    let process = Process()
    process.executableURL = URL(fileURLWithPath: CommandLine.arguments[0])
      .deletingLastPathComponent().appending(path: "jobs")
    process.arguments = arguments
    process.currentDirectoryURL = URL(fileURLWithPath: self.directory)
    process.environment = ["JOB_SERVERS": self.peers.joined(separator: ",")]
    process.standardOutput = self.log
    process.standardError = self.log
    try process.run()
    return process
  }

  /// Three servers at ports that nobody uses, below those that systems give to clients.
  private static func freeAddresses() async throws -> [String] {
    let loop = try EventLoop.start(named: "ports")
    while true {
      let first = UInt16.random(in: 20_000..<32_000)
      var isFree = true
      for port in first..<first + 3 where isFree {
        let listener = try? await Listener.bind(to: .loopback(port: port), on: loop) { $0.close() }
        isFree = listener != nil
        await listener?.close()
      }
      guard isFree else { continue }
      await loop.shutdown()
      return (first..<first + 3).map { "127.0.0.1:\($0)" }
    }
  }
}
