#if TLS
import CRaftOpenSSL
import RaftSockets

/// A host, or with `*.` in front each host directly in a domain.
struct HostPattern: Hashable {
  let text: String
  let isAddress: Bool

  init(_ address: SocketAddress) {
    let host = address.withoutZone.host
    // Certificates have no dot for the root.
    self.text = host.hasSuffix(".") ? String(host.dropLast()) : host
    self.isAddress = address.isResolved
  }

  init(_ text: String) throws(TLSError) {
    let isDomain = text.hasPrefix("*.")
    let host = String(text.dropFirst(isDomain ? 2 : 0))
    guard !host.contains(where: { "*,".contains($0) }), !host.hasPrefix("."),
      let address = try? SocketAddress(host: host, port: 0), !(isDomain && address.isResolved)
    else { throw TLSError("'\(text)' is not a host name, an IP address or *.DOMAIN") }
    self.text = (isDomain ? "*." : "") + HostPattern(address).text
    self.isAddress = address.isResolved
  }

  /// Whether the certificate is valid for the host, by the rules of RFC 9525: the common name does not
  /// count, and a wildcard is the whole first label.
  func isNamed(in certificate: OpaquePointer) -> Bool {
    guard !self.isAddress else { return X509_check_ip_asc(certificate, self.text, 0) == 1 }
    // To OpenSSL, a name that begins with a dot is a domain.
    guard !self.text.hasPrefix(".") else { return false }
    let name = String(self.text.dropFirst(self.text.hasPrefix("*.") ? 1 : 0))
    let flags =
      X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS
      | X509_CHECK_FLAG_SINGLE_LABEL_SUBDOMAINS
    return X509_check_host(certificate, name, name.utf8.count, UInt32(flags), nil) == 1
  }
}
#endif
