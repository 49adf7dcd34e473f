package import RaftCommandLine
package import RaftSockets
import RaftTLS

/// The certificates of a cluster, made by an authority of its own in a directory.
package struct IssuedCertificates: Equatable, Sendable {
  private let directory: String
  private let cluster: String

  /// Refers to an authority, which is made with the first certificate.
  package init(in directory: String, cluster: String) {
    self.directory = directory
    self.cluster = cluster
  }

  /// The directory of a server's certificate.
  package func directory(ofMember id: UInt64) -> String { "\(self.directory)/member-\(id)" }

  /// The directory of the certificate that all members share.
  package var sharedDirectory: String { "\(self.directory)/members" }

  /// The directory of a client's certificate.
  package func directory(ofClient name: String) -> String { "\(self.directory)/client-\(name)" }

  /// The directory of the certificate of a `RaftClient`.
  package func directory(ofApplication name: String) -> String {
    "\(self.directory)/application-\(name)"
  }

  #if TLS
  /// Whether this program was built with TLS.
  package static let areSupported = true

  /// Makes a server's certificate, or replaces it.
  package func issue(
    member id: UInt64, hosts: [String] = ["localhost", "127.0.0.1", "::1"], days: Int = 365
  ) throws(Failure) {
    try self.issue(.member(id, hosts: hosts), days, into: self.directory(ofMember: id))
  }

  /// Makes a client's certificate, or replaces it, and returns the encryption with it.
  @discardableResult
  package func issue(client name: String, days: Int = 365) throws(Failure) -> ConnectionSecurity {
    let directory = self.directory(ofClient: name)
    try self.issue(.client(name), days, into: directory)
    return try .opened(directory, .require)
  }

  /// Makes the certificate of a `RaftClient`, or replaces it.
  package func issue(application name: String, days: Int = 365) throws(Failure) {
    try self.withAuthority {
      try $0.issue(forApplication: name, validFor: days, into: self.directory(ofApplication: name))
    }
  }

  /// Makes the certificate that all members at these hosts share, or replaces it.
  package func issue(membersAt hosts: [String], days: Int = 365) throws(Failure) {
    try self.withAuthority {
      try $0.issue(forMembersAt: hosts, validFor: days, into: self.sharedDirectory)
    }
  }

  private func issue(
    _ subject: CertificateAuthority.Subject, _ days: Int, into directory: String
  ) throws(Failure) {
    try self.withAuthority { try $0.issue(for: subject, validFor: days, into: directory) }
  }

  private func withAuthority(_ body: (CertificateAuthority) throws -> Void) throws(Failure) {
    do { try body(CertificateAuthority(in: self.directory, for: self.cluster)) } catch {
      throw Failure(.unusable, "\(error)")
    }
  }
  #else
  package static let areSupported = false

  package func issue(member id: UInt64, hosts: [String] = [], days: Int = 0) throws(Failure) {
    throw .withoutTLS
  }

  @discardableResult
  package func issue(client name: String, days: Int = 0) throws(Failure) -> ConnectionSecurity {
    throw .withoutTLS
  }

  package func issue(application name: String, days: Int = 0) throws(Failure) { throw .withoutTLS }

  package func issue(membersAt hosts: [String], days: Int = 0) throws(Failure) { throw .withoutTLS }
  #endif
}

extension ConnectionSecurity {
  /// Reads certificates for this program's connections.
  package static func opened(
    _ directory: String, _ mode: Mode, names: Names = .raft
  ) throws(Failure) -> ConnectionSecurity {
    #if TLS
    do throws(TLSError) {
      return try .tls(certificates: directory, names: names, mode: mode)
    } catch {
      throw Failure(.unusable, "--tls: \(error)")
    }
    #else
    throw .withoutTLS
    #endif
  }
}

#if !TLS
extension Failure {
  fileprivate static var withoutTLS: Failure {
    Failure(.unusable, "this program was built without TLS: build it with --traits TLS")
  }
}
#endif
