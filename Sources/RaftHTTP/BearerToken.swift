extension HTTPRequest {
  /// The token in the field `Authorization: Bearer TOKEN`; empty if only that is missing.
  package var bearerToken: [UInt8]? {
    guard let field = self.headers["authorization"] else { return nil }
    let words = field.split(separator: " ", maxSplits: 1)
    guard words.first?.lowercased() == "bearer" else { return nil }
    return words.count == 2 ? Array(words[1].utf8.drop { $0 == UInt8(ascii: " ") }) : []
  }
}

extension HTTPResponse {
  /// A rejection with the challenge of RFC 6750 §3, which has an error only if a token was sent.
  package static func challenge(
    _ status: HTTPStatus, _ text: String, _ error: String? = nil, scope: String? = nil
  ) -> HTTPResponse {
    var response = HTTPResponse.text("\(text)\n", status)
    let parameters = [("realm", "raft"), ("error", error), ("scope", scope)]
      .compactMap { name, value in value.map { "\(name)=\"\($0)\"" } }
    response.headers.append("WWW-Authenticate", "Bearer \(parameters.joined(separator: ", "))")
    return response
  }
}
