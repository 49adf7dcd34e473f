package import RaftHTTP

/// What a client may do at a server's port for clients; each right includes those before it.
package enum Permission: String, CaseIterable, Comparable, Sendable {
  case read
  case write
  case operate

  package static func < (left: Permission, right: Permission) -> Bool {
    left.rank < right.rank
  }

  private var rank: Int {
    switch self {
    case .read: 0
    case .write: 1
    case .operate: 2
    }
  }
}

/// Who may do what at a server's port for clients; members of the cluster may do everything.
///
/// A text with a line for each grant: `read token s3cret`, `write certificate billing` or
/// `read everyone`. A word that begins with `#` starts a comment.
package struct AccessList: Sendable {
  private var tokens: [(token: [UInt8], right: Permission)] = []
  private var certificates: [String: Permission] = [:]
  private var everyone: Permission?

  /// Parses the content of a file.
  package init(_ content: [UInt8]) throws(AccessListError) {
    guard let text = String(validating: content, as: UTF8.self) else {
      throw AccessListError("it is not UTF-8 text")
    }
    let lines = text.drop { $0 == "\u{FEFF}" }
      .split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    for (number, line) in lines.enumerated() {
      let words = line.split(maxSplits: 2, whereSeparator: \.isWhitespace)
      guard let first = words.first, !first.hasPrefix("#") else { continue }
      guard let right = Permission(rawValue: first.lowercased()) else {
        throw AccessListError(
          "line \(number + 1): the right is read, write or operate, not '\(first)'")
      }
      let name = words.count == 3 ? Self.name(in: words[2]) : ""
      switch words.count > 1 ? words[1].lowercased() : "" {
      case "everyone" where name.isEmpty || name.hasPrefix("#"):
        self.everyone = Self.higher(self.everyone, right)
      case "token" where !name.isEmpty:
        self.tokens.append((Array(name.utf8), right))
      case "certificate" where !name.isEmpty:
        self.certificates[name] = Self.higher(self.certificates[name], right)
      default:
        throw AccessListError(
          "line \(number + 1): after the right comes 'token TOKEN', 'certificate NAME' or 'everyone'"
        )
      }
    }
  }

  /// The rest of a line without its comment and outer spaces.
  private static func name(in text: Substring) -> String {
    let words = text.split(whereSeparator: \.isWhitespace)
    guard let first = words.first, first != "#" else { return "" }
    let name = [first] + words.dropFirst().prefix { !$0.hasPrefix("#") }
    // A random token may begin with the mark, but then it is one word.
    guard name.count == 1 || !first.hasPrefix("#") else { return "" }
    return String(text[first.startIndex..<name[name.count - 1].endIndex])
  }

  private static func higher(_ one: Permission?, _ other: Permission?) -> Permission? {
    [one, other].compactMap(\.self).max()
  }

  /// The highest right of the sender; `nil` if it has none.
  package func right(of request: HTTPRequest) -> Permission? {
    guard request.identity?.isMember != true else { return .operate }
    var right = self.everyone
    if let name = request.identity?.name { right = Self.higher(right, self.certificates[name]) }
    return Self.higher(right, request.bearerToken.flatMap(self.right(ofToken:)))
  }

  /// The highest right of a token; `nil` if it is unknown.
  func right(ofToken token: [UInt8]) -> Permission? {
    var right: Permission?
    for known in self.tokens where Self.areSame(known.token, token) {
      right = Self.higher(right, known.right)
    }
    return right
  }

  /// Whether a line gives the certificate with this name the right to operate.
  func namesOperator(_ name: String) -> Bool { self.certificates[name] == .operate }

  /// Compares in a time that depends only on the lengths: it reveals nothing about a known token.
  private static func areSame(_ one: [UInt8], _ other: [UInt8]) -> Bool {
    one.count == other.count && zip(one, other).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
  }

  /// The token by which the servers ask each other where their connections are plain.
  package var serversToken: String? {
    self.tokens.first { $0.right == .operate }.map { String(decoding: $0.token, as: UTF8.self) }
  }
}

/// What is wrong with an access list, and where.
package struct AccessListError: Error, Equatable, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}
