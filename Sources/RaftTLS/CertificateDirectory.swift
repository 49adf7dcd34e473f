#if TLS
import RaftConcurrency
import RaftFiles
import RaftSockets

/// The certificates in a directory, which may be replaced at any time.
struct CertificateDirectory: SecurityProvider {
  /// The users of the certificates.
  private final class Users: Sendable {
    struct State {
      var servers: [Int: SecuredServer] = [:]
      var nextKey = 0
      /// The faults of the certificate in use that were reported.
      var faults: [String] = []
      var warning: String?
    }

    let state = Guarded(State())
    private let hosts: [HostPattern]?
    private let log: @Sendable (String) -> Void

    init(hosts: [HostPattern]?, log: @escaping @Sendable (String) -> Void) {
      (self.hosts, self.log) = (hosts, log)
    }

    var rules: CertificateRules {
      let servers = self.state.withLock { $0.servers }.sorted { $0.key < $1.key }
      return CertificateRules(hosts: self.hosts, servers: servers.map(\.value))
    }

    func report(_ event: SecuredServer.Event) {
      self.log(event.text)
      for server in self.rules.servers { server.report(event) }
    }
  }

  private let users: Users
  private let files: ReloadingFiles<TLSContext, TLSError>

  init(
    _ directory: String, hosts: [HostPattern]?, log: @escaping @Sendable (String) -> Void
  ) throws(TLSError) {
    let users = Users(hosts: hosts, log: log)
    self.users = users
    self.files = try ReloadingFiles(TLSContext.files.map { "\(directory)/\($0)" }) {
      isInUse, text in
      users.report(isInUse ? .replaced(text) : .rejected(text))
    } read: { (old: TLSContext?) throws(TLSError) in
      let new = try TLSContext(directory)
      guard let old, let objection = users.rules.rejectionReason(toReplacing: old, by: new) else {
        return new
      }
      throw TLSError(objection)
    }
    self.refresh()
  }

  func accept() -> any SecureChannel {
    TLSChannel(self.files.value, self.users.rules, as: .server)
  }

  func connect(to address: SocketAddress, member: UInt64?) -> any SecureChannel {
    TLSChannel(self.files.value, self.users.rules, as: .client(of: address, member: member))
  }

  var timeUntilExpiry: Duration? { self.files.value.own?.validity.rest }

  var hasFault: Bool {
    !self.users.rules.faults(of: self.files.value).isEmpty || self.files.isRejected
  }

  var usageFault: String? {
    self.users.rules.faults(of: self.files.value).first { $0.kind == .usage }?.text
  }

  var expiryWarning: String? {
    self.files.value.own?.validity.nearEnd.map { "its certificate or an issuer expires at \($0)" }
  }

  func enroll(_ server: SecuredServer) -> Int {
    let (key, faults) = self.users.state.withLock { state in
      state.nextKey += 1
      state.servers[state.nextKey] = server
      state.warning = nil
      return (state.nextKey, state.faults)
    }
    for fault in faults { server.report(.unusable(fault)) }
    self.refresh()
    return key
  }

  func withdraw(_ key: Int) {
    _ = self.users.state.withLock { $0.servers.removeValue(forKey: key) }
  }

  func refresh() {
    let faults = self.users.rules.faults(of: self.files.value).map(\.text)
    let reported = self.users.state.withLock { exchange(&$0.faults, with: faults) }
    for fault in faults where !reported.contains(fault) { self.users.report(.unusable(fault)) }
    let warning = self.expiryWarning
    if self.users.state.withLock({ exchange(&$0.warning, with: warning) }) != warning, let warning {
      self.users.report(.expiring(warning))
    }
  }
}
#endif
