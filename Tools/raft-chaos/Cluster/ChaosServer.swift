import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftHTTP
import RaftPlatform
import RaftServing

/// One server: a process of the shipped program, its directory, and its preloaded fault library.
final class ChaosServer: Sendable {
  /// Programs and options that all servers have in common.
  struct Launch: Sendable {
    /// The server program.
    let program: String
    /// The library that is loaded before it.
    let library: String
    /// The arguments that do not depend on the server.
    var arguments: [String]
    /// Where the servers' certificates come from; `nil` for plain connections.
    var certificates: IssuedCertificates?
    /// A planted mistake: syncs that do nothing.
    let syncsLie: Bool
    let isSelfHealing: Bool
    /// How many groups the servers run; `nil` for servers of raft-kv.
    var groups: Int?
    var isApplication = false
  }

  private struct State {
    var isRetired = false
    var flips: [SealedData.Flip] = []
  }

  /// Held while the certificate is written, which a start and a fault may do at once.
  private let issuing = Guarded(())
  let id: NodeID
  let location: NetworkLocation
  /// Everything that belongs to it.
  let directory: String
  let control: FaultControl
  let process: ServerProcess<NodeID>
  private let launch: Launch
  private let network: any Network
  private let state = Guarded(State())

  init(
    _ id: NodeID, at location: NetworkLocation, in network: any Network, directory: String,
    _ launch: Launch
  ) throws(Failure) {
    self.id = id
    self.location = location
    self.directory = directory
    self.network = network
    self.launch = launch
    guard mkdir(directory, 0o700) == 0 else {
      throw Failure(.unusable, "\(directory) cannot be made: \(systemMessage(errno))")
    }
    self.control = try FaultControl(at: directory + "/faults")
    let location = ServerLocation(api: location.api, raft: location.raft, data: directory + "/data")
    let environment =
      preloadVariables(for: launch.library) + [
        "RAFT_FAULTS_CONTROL=\(self.control.path)",
        "RAFT_FAULTS_DATA=\(location.data)", "RAFT_FAULTS_MEDIUM=\(directory)/medium",
        // The runtime's report of a crash takes many seconds, and outlasts a server that is killed.
        "SWIFT_BACKTRACE=enable=no",
        // The addresses are those of a private network. An older release ignores an unknown variable.
        "RAFT_KV_ALLOW_PLAIN_TEXT=true", "RAFT_CHAOS_ALLOW_PLAIN_TEXT=true",
      ]
    self.process = ServerProcess(id, at: location, log: directory + "/log") {
      location throws(Failure) in
      var serve = location.serve(launch.program, id: id) + launch.arguments
      if launch.isApplication { serve[1] = "serve-journal" }
      let words = network.command("env", environment + serve, at: Int(id.rawValue))
      guard let program = SystemTool.path(of: words[0]) else {
        throw Failure(.unusable, "'\(words[0])' is not installed")
      }
      return [program] + words.dropFirst()
    }
  }

  /// The number by which the network knows it.
  var number: Int { Int(self.id.rawValue) }
  var data: String { self.process.data }
  /// The file to which a ``JournalServer`` appends; no fault touches it.
  var effects: String { self.directory + "/effects" }
  private var medium: String { self.directory + "/medium" }

  /// Gives it a new certificate, which its next connections use.
  func renewCertificate() throws(Failure) {
    try self.issuing.withLock { _ throws(Failure) in
      try self.launch.certificates?.issue(member: self.id.rawValue)
    }
  }

  // MARK: Its process

  /// Whether the process runs, be it stopped.
  var isRunning: Bool { self.process.isRunning }

  /// Whether it was taken out of the cluster for good.
  var isRetired: Bool { self.state.withLock { $0.isRetired } }

  /// Starts it, or does nothing if it runs or is retired.
  ///
  /// - Parameters:
  ///   - others: API addresses of servers that can let it in again.
  ///   - peers: The raft addresses of the initial servers, by which it gets in by itself.
  ///   - waiting: Whether to wait until it has opened its ports.
  func start(others: [SocketAddress], peers: [SocketAddress], waiting: Bool = true)
    async throws(Failure)
  {
    guard !self.isRunning, !self.isRetired else { return }
    self.control.redirect(self.network.redirections(of: self.number))
    var words = ["--flight-recording", self.directory + "/flight"]
    if let certificates = self.launch.certificates {
      try self.renewCertificate()
      words += ["--tls", certificates.directory(ofMember: self.id.rawValue)]
    }
    let list = ["--peers", peers.map(\.description).joined(separator: ",")]
    if let groups = self.launch.groups {
      words = ["--groups", "\(groups)", "--small"] + list
    } else if self.launch.isApplication {
      words = ["--effects", self.effects] + list
    } else if self.launch.isSelfHealing {
      words += ["--forward-writes"] + list
    } else if !others.isEmpty {
      words += ["--rebuild-from", others.map(\.description).joined(separator: ",")]
    }
    if waiting {
      try await self.process.start(with: words)
    } else {
      try await self.process.launch(with: words)
    }
  }

  /// Ends it for good: it is no member any more.
  func retire() async {
    self.state.withLock { $0.isRetired = true }
    await self.process.kill()
    await self.network.remove(self.number)
  }

  // MARK: Its disk

  /// From now on its syncs do nothing, if that mistake was planted.
  func disableSyncs() {
    self.control[.lyingSyncs] = self.launch.syncsLie ? 1 : 0
  }

  /// Does to the files of the ended server what a power cut would have done; returns how many bytes
  /// were lost.
  func cutPower(_ random: inout SeededGenerator) throws(Failure) -> Int {
    precondition(!self.isRunning, "server \(self.id) runs without power")
    return try PowerCut(data: self.data, medium: self.medium, isTotal: self.launch.syncsLie)
      .apply(&random)
  }

  /// Kills it, and removes its data.
  func emptyDisk() async {
    await self.process.kill()
    for path in [self.data, self.medium] { TemporaryDirectory(existing: path).remove() }
  }

  /// The bytes that were flipped.
  var flips: [SealedData.Flip] { self.state.withLock { $0.flips } }

  /// Notes that a byte was flipped.
  func note(_ flip: SealedData.Flip) {
    self.state.withLock { $0.flips.append(flip) }
  }

  /// Whether its data was put aside, and it is not back in the cluster yet.
  var isBeingRebuilt: Bool { access(self.data + ".rebuilding", F_OK) == 0 }

  /// How often its data was put aside.
  var rebuildCount: Int {
    var count = 0
    while access("\(self.data).damaged-\(count + 1)", F_OK) == 0 { count += 1 }
    return count
  }

  /// The lines of its log that report corruption.
  var wordsOnCorruption: [String] {
    self.process.logLines.filter {
      $0.contains(" corruption found ") || $0.contains(" after corruption ")
    }.map(String.init)
  }
}

/// The variables that load a library before a program; `LD_PRELOAD` alone would split its path at spaces.
func preloadVariables(for library: String) -> [String] {
  let paths = [FilePath.parent(of: library), getenv("LD_LIBRARY_PATH").map { String(cString: $0) }]
  return [
    "LD_LIBRARY_PATH=\(paths.compactMap(\.self).joined(separator: ":"))",
    "LD_PRELOAD=\(FilePath.lastComponent(of: library))",
  ]
}
