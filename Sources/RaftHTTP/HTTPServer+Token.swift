import RaftPlatform
public import RaftSockets

extension HTTPServer {
  /// The bearer token that the clients of an API must send, as an environment variable gives it.
  ///
  /// An API that listens on loopback may do without one, and then admits every request. Any other
  /// API needs one, so a forgotten setting never opens it to a network.
  ///
  /// An ``HTTPServer`` needs only ``HTTPServer/Configuration/requireToken(at:variable:)``. Use this
  /// type in the middleware of another web framework.
  public struct Token: Sendable {
    /// The bytes of the token; `nil` if the API needs none.
    private let secret: [UInt8]?

    /// Reads the token of the API that will listen at an address.
    ///
    /// - Parameters:
    ///   - address: Where the API listens. `127.0.0.0/8`, `[::1]` and `localhost` are loopback.
    ///   - variable: The environment variable that holds the token.
    /// - Throws: ``HTTPServer/TokenError`` if the variable is missing beyond loopback, is empty, or
    ///   has other characters than visible ASCII.
    public init(at address: SocketAddress, variable: String = "API_TOKEN") throws(TokenError) {
      try self.init(getenv(variable).map { String(cString: $0) }, at: address, variable: variable)
    }

    /// Checks the value of the variable, which is `nil` if that is not set.
    package init(_ value: String?, at address: SocketAddress, variable: String) throws(TokenError) {
      let advice: String = "set \(variable) to a secret, such as one from 'openssl rand -hex 32'"
      self.secret = value.map { Array($0.utf8) }
      guard let secret = self.secret else {
        if address.isLoopback || address.host.lowercased() == "localhost" { return }
        throw TokenError(
          description: "the API at \(address) needs a token: \(advice), or listen on loopback")
      }
      guard !secret.isEmpty else {
        throw TokenError(description: "\(variable) is empty: \(advice)")
      }
      // A line end, as from a file of secrets, could never arrive in a header field.
      guard secret.allSatisfy({ (UInt8(ascii: "!")...UInt8(ascii: "~")).contains($0) }) else {
        throw TokenError(
          description: "\(variable) may have only visible ASCII characters, and no white space")
      }
    }

    /// Whether a request with this `Authorization` field, or with none, may use the API.
    ///
    /// The time that this takes does not depend on how much of the token is right.
    public func admits(authorization: String?) -> Bool {
      var request = HTTPRequest(.get, "/")
      if let authorization { request.headers.append("Authorization", authorization) }
      return self.rejection(of: request) == nil
    }

    /// The response to a request that lacks the token; `nil` for all others.
    package func rejection(of request: HTTPRequest) -> HTTPResponse? {
      guard let secret = self.secret else { return nil }
      guard let offered = request.bearerToken else {
        return .challenge(.unauthorized, "this API needs the field 'Authorization: Bearer TOKEN'")
      }
      if Self.isEqual(offered, to: secret) { return nil }
      return .challenge(.unauthorized, "the token is wrong", "invalid_token")
    }

    /// Compares all offered bytes, without stopping at a difference or at the end of the secret.
    @inline(never)
    private static func isEqual(_ offered: [UInt8], to secret: [UInt8]) -> Bool {
      var difference: Int = offered.count ^ secret.count
      for (index, byte) in offered.enumerated() {
        difference |= Int(byte ^ secret[index % secret.count])
      }
      return difference == 0
    }
  }

  /// The token of an API is missing, or cannot be used.
  public struct TokenError: Error, Equatable, CustomStringConvertible {
    /// The problem and its remedy; it names the variable, and never quotes the token.
    public let description: String
  }
}

extension HTTPServer.Configuration {
  /// Rejects each request that lacks the ``HTTPServer/Token`` with 401, before its body is read.
  ///
  /// The check becomes the first step of ``screen``, so set your own screen before this call. Without
  /// ``security``, the token crosses the network in plain text.
  ///
  /// - Parameters:
  ///   - address: Where the server will listen. On loopback, the variable may be missing, and every
  ///     request is then admitted.
  ///   - variable: The environment variable that holds the token.
  /// - Throws: ``HTTPServer/TokenError`` if the variable is missing beyond loopback, is empty, or has
  ///   other characters than visible ASCII.
  public mutating func requireToken(at address: SocketAddress, variable: String = "API_TOKEN")
    throws(HTTPServer.TokenError)
  {
    self.require(try HTTPServer.Token(at: address, variable: variable))
  }

  /// Puts the check of this token before the present ``screen``.
  package mutating func require(_ token: HTTPServer.Token) {
    self.screen = { [screen] request in
      token.rejection(of: request).map { .reject($0) } ?? screen?(request) ?? .accept
    }
  }
}
