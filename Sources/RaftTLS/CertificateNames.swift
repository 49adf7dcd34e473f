#if TLS
import CRaftOpenSSL

/// The names in a certificate.
struct CertificateNames {
  /// A name of the form `raft://CLUSTER/MEMBER`; without a member it is a client's.
  struct Raft: Equatable, CustomStringConvertible {
    /// Takes the place of the member for a `RaftClient`.
    ///
    /// Release 0.3.0 reads it as a part of the cluster's name, and so grants no rights.
    static let application = "application"

    let cluster: String
    let member: UInt64?
    let isApplication: Bool

    /// Reads a URI of the scheme `raft`; a malformed one names a cluster that no server has.
    init?(_ uri: String) {
      let scheme = "raft://"
      guard uri.prefix(scheme.count).lowercased() == scheme else { return nil }
      let rest = uri.dropFirst(scheme.count)
      let parts = rest.split(separator: "/", omittingEmptySubsequences: false)
      self.member = parts.count == 2 && !parts[0].isEmpty ? UInt64(parts[1]) : nil
      self.isApplication = parts.count == 2 && !parts[0].isEmpty && parts[1] == Self.application
      self.cluster = String(self.member == nil && !self.isApplication ? rest : parts[0])
    }

    var description: String {
      let owner = self.member.map { "member \($0)" }
      return "\(owner ?? (self.isApplication ? "an application" : "a client")) of \(self.cluster)"
    }
  }

  /// What the library's authority puts before the name of an application.
  static let applicationPrefix = "application "

  /// The common name; empty if it has none.
  let common: String
  /// The names with the scheme `raft`; an operator may have one for each of several clusters.
  let raft: [Raft]
  let hosts: [String]
  /// The IP addresses, each as its 4 or 16 bytes.
  private let addresses: [[UInt8]]

  /// Reads a certificate of OpenSSL, which stays with its owner.
  init(_ certificate: OpaquePointer) {
    self.common = Self.common(of: certificate) ?? ""
    self.raft = Self.names(GEN_URI, of: certificate).compactMap { Raft($0) }
    self.hosts = Self.names(GEN_DNS, of: certificate)
    self.addresses = Self.values(GEN_IPADD, of: certificate)
  }

  /// The clusters that the owner belongs to; a member has only one.
  var clusters: [String] {
    (self.raft.first?.member == nil ? self.raft[...] : self.raft.prefix(1)).map(\.cluster)
  }

  /// Whose certificate it is, for messages.
  var owner: String {
    let hosts = (self.hosts + self.addresses.map(Self.text(ofAddress:))).prefix(3)
    return self.raft.first?.description
      ?? (hosts.isEmpty ? "no member or DNS name" : hosts.joined(separator: ", "))
  }

  private static func text(ofAddress bytes: [UInt8]) -> String {
    guard bytes.count == 16 else { return bytes.map { String($0) }.joined(separator: ".") }
    return stride(from: 0, to: 16, by: 2)
      .map { String(UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]), radix: 16) }
      .joined(separator: ":")
  }

  private static func common(of certificate: OpaquePointer) -> String? {
    let subject = X509_get_subject_name(certificate)
    let index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1)
    guard index >= 0 else { return nil }
    let text = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index))
    var utf8: UnsafeMutablePointer<UInt8>?
    let count = ASN1_STRING_to_UTF8(&utf8, text)
    guard count >= 0, let utf8 else { return nil }
    defer { CRYPTO_free(utf8, #file, #line) }
    return String(decoding: UnsafeBufferPointer(start: utf8, count: Int(count)), as: UTF8.self)
  }

  private static func names(_ kind: Int32, of certificate: OpaquePointer) -> [String] {
    self.values(kind, of: certificate).map { String(decoding: $0, as: UTF8.self) }
  }

  private static func values(_ kind: Int32, of certificate: OpaquePointer) -> [[UInt8]] {
    guard let names = X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil) else {
      return []
    }
    defer { raft_tls_free_names(names) }
    return (0..<raft_tls_count_names(names)).compactMap { index in
      var count: Int32 = 0
      guard let name = raft_tls_name(names, index, kind, &count) else { return nil }
      return Array(UnsafeBufferPointer(start: name, count: Int(count)))
    }
  }
}
#endif
