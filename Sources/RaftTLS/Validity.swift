#if TLS
import CRaftOpenSSL
import RaftPlatform

/// The period in which all certificates of a chain are valid, in seconds since 1970.
struct Validity {
  let start: Int
  let end: Int
  /// When the first of the certificates is overdue: in the last tenth of its period, and 30 days at most.
  ///
  /// Authorities that issue certificates for hours or days renew them before that.
  private let overdue: (from: Int, end: Int)

  init(_ chain: [OpaquePointer]) {
    self.start = chain.map { Self.seconds(X509_get0_notBefore($0)) }.max() ?? 0
    self.end = chain.map { Self.seconds(X509_get0_notAfter($0)) }.min() ?? 0
    let periods = chain.map { certificate in
      let end = Self.seconds(X509_get0_notAfter(certificate))
      return (
        end - min((end - Self.seconds(X509_get0_notBefore(certificate))) / 10, 30 * 86400), end
      )
    }
    self.overdue = periods.min { $0 < $1 } ?? (0, 0)
  }

  var rest: Duration { .seconds(self.end - time(nil)) }

  /// Why the present is outside the period, as the end of a sentence.
  var fault: String? {
    let now = time(nil)
    if now >= self.end { return "expired at \(Self.text(self.end))" }
    return now < self.start ? "is not valid before \(Self.text(self.start))" : nil
  }

  /// The end of a certificate whose renewal is overdue, while the chain is still valid.
  var nearEnd: String? {
    let now = time(nil)
    return self.overdue.from <= now && now < self.end ? Self.text(self.overdue.end) : nil
  }

  private static func seconds(_ time: UnsafePointer<ASN1_TIME>?) -> Int {
    var parts = tm()
    return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0
  }

  private static func text(_ seconds: Int) -> String {
    var (seconds, parts) = (seconds, tm())
    gmtime_r(&seconds, &parts)
    var text = [CChar](repeating: 0, count: 32)
    let count = strftime(&text, text.count, "%Y-%m-%dT%H:%M:%SZ", &parts)
    return String(validating: text.prefix(count), as: UTF8.self) ?? "\(seconds)"
  }
}
#endif
