import RaftCommandLine
import RaftServing

/// Makes the certificates of a cluster.
struct CertificatesSubcommand: Equatable, Sendable {
  private let directory: String
  private let cluster: String
  private let members: [UInt64]
  private let sharedHosts: [String]
  private let clients: [String]
  private let applications: [String]
  private let hosts: [String]
  private let days: Int

  init(_ arguments: Arguments) throws(UsageError) {
    func list(_ option: String) -> [String] {
      (arguments.value(option) ?? "").split { $0 == "," || $0 == " " }.map(String.init)
    }
    self.directory = arguments.operands[0]
    self.cluster = try arguments.required("cluster")
    var members: [UInt64] = []
    for text in list("members") {
      guard let member = UInt64(text) else {
        throw arguments.error("--members: '\(text)' is not a node ID")
      }
      members.append(member)
    }
    self.members = members
    self.clients = list("clients")
    self.applications = list("applications")
    self.sharedHosts = list("shared")
    guard !members.isEmpty || !(self.sharedHosts + self.clients + self.applications).isEmpty else {
      throw arguments.error(
        "name the servers with --members or --shared, or clients with --clients or --applications")
    }
    for (option, lengthMax) in [("clients", 64), ("applications", 52)] {
      for name in list(option) where name.contains("/") || name.hasPrefix(".") {
        throw arguments.error("--\(option): '\(name)' cannot be the name of a directory")
      }
      for name in list(option) where name.unicodeScalars.count > lengthMax {
        throw arguments.error("--\(option): '\(name)' has more than \(lengthMax) characters")
      }
    }
    self.hosts = arguments.has("hosts") ? list("hosts") : ["localhost", "127.0.0.1", "::1"]
    self.days = try arguments.number("days", in: 1...36500) ?? 365
  }

  func make() throws(Failure) -> Report {
    let certificates = IssuedCertificates(in: self.directory, cluster: self.cluster)
    var directories: [String] = []
    for id in self.members {
      try certificates.issue(member: id, hosts: self.hosts, days: self.days)
      directories.append(certificates.directory(ofMember: id))
    }
    if !self.sharedHosts.isEmpty {
      try certificates.issue(membersAt: self.sharedHosts, days: self.days)
      directories.append(certificates.sharedDirectory)
    }
    for name in self.clients {
      try certificates.issue(client: name, days: self.days)
      directories.append(certificates.directory(ofClient: name))
    }
    for name in self.applications {
      try certificates.issue(application: name, days: self.days)
      directories.append(certificates.directory(ofApplication: name))
    }
    return Report(output: directories.map { "\($0)\n" }.joined())
  }
}
