internal import Raft
internal import RaftHTTP
internal import RaftJSON

/// A peer's response to a message that it handled.
struct PeerReply {
  private let content: JSONNode
  private let headers: HTTPHeaders

  /// Takes the content of `Ok`; throws if the peer sent any other response.
  init(_ response: HTTPResponse, to route: RaftRoute) throws(TransportError) {
    guard response.status == .ok else { throw Self.failure(response, route) }
    let outcome: JSONVariant
    let content: JSONNode
    do throws(JSONError) {
      outcome = try JSONVariant(
        try JSONDocument(response.body, sealing: [], entriesMax: MessageFault.entriesMax).root)
      content = try outcome.required()
    } catch {
      throw .malformed(String(describing: error))
    }
    switch outcome.name {
    case "Ok":
      self.content = content
      self.headers = response.headers
    case "Err":
      throw .remote(Self.excerpt(content.fragment.bytes))
    default:
      throw .malformed(String(describing: outcome.unknown("{\"Ok\":…} or {\"Err\":…}")))
    }
  }

  /// The response, converted by `read`.
  func content<Response>(
    _ read: (JSONNode, HTTPHeaders) throws(MessageFault) -> Response
  ) throws(TransportError) -> Response {
    do throws(MessageFault) {
      return try read(self.content, self.headers)
    } catch {
      throw .malformed(error.reason)
    }
  }

  /// The response as a type that needs no header fields.
  func content<Response: JSONShape>(as type: Response.Type) throws(TransportError) -> Response {
    do throws(JSONError) {
      return try Response(json: self.content)
    } catch {
      throw .malformed(String(describing: error))
    }
  }

  private static func failure(_ response: HTTPResponse, _ route: RaftRoute) -> TransportError {
    switch response.status {
    case .notFound, .methodNotAllowed, .notImplemented:
      return .unsupported("POST \(route.rawValue): \(Self.excerpt(response.body[...]))")
    case .contentTooLarge:
      return .tooLarge("raise the limit of the peer's raft port")
    default:
      break
    }
    guard let error = Self.requestError(response) else {
      return .remote("HTTP \(response.status): \(Self.excerpt(response.body[...]))")
    }
    guard case .refused(let rejection) = error else {
      // The body may say more than the error, for example where a message is malformed.
      return .remote(Self.excerpt(response.body[...]))
    }
    return .refused(rejection)
  }

  private static func requestError(_ response: HTTPResponse) -> RequestError? {
    guard
      let root = try? JSONDocument(response.body, sealing: [], entriesMax: MessageFault.entriesMax)
        .root, let outcome = try? JSONVariant(root),
      outcome.name == "Err", let content = outcome.content
    else { return nil }
    return try? RequestError(json: content)
  }

  /// The beginning of the peer's response.
  private static func excerpt(_ bytes: ArraySlice<UInt8>) -> String {
    String(decoding: bytes.prefix(512), as: UTF8.self)
  }
}

extension TransportError {
  /// The error for a message whose request got no response.
  init(_ error: HTTPClientError) {
    let text = String(describing: error)
    self =
      switch error {
      case .timeout(_, .unknown): .timedOut
      case .badResponse, .tooLarge: .malformed(text)
      case .unreachable, .overloaded, .invalidRequest, .timeout(_, .notSent): .unreachable(text)
      case .cancelled(.notSent), .closed(.notSent): .unreachable(text)
      case .connectionLost, .cancelled(.unknown), .closed(.unknown): .connectionLost(text)
      }
  }
}
