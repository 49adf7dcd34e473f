import RaftCommandLine
import RaftFiles
package import RaftHTTP

/// Refuses the requests of clients that lack the right for them.
package struct AccessControl: Sendable {
  /// The list; without one, every certificate of the authority has all rights.
  private let list: ReplacedFiles<AccessList, AccessListError>?

  /// Reads the list in a file, and again when it is replaced.
  package init(file: String?, log: @escaping @Sendable (String) -> Void) throws(AccessListError) {
    self.list = try file.map { file throws(AccessListError) in
      try ReplacedFiles([file], log: log) { () throws(AccessListError) in
        guard let content = FileContent.bytes(of: file) else {
          throw AccessListError("\(file) cannot be read")
        }
        do throws(AccessListError) {
          return try AccessList(content)
        } catch {
          throw AccessListError("\(file): \(error)")
        }
      }
    }
  }

  /// A server's check of request heads, which rejects those that are not permitted.
  package func screen(
    needing right: @escaping @Sendable (HTTPRequest) -> Right
  ) -> @Sendable (HTTPRequest) -> HTTPServer.Screening {
    { request in
      self.refusal(of: request, needing: right(request)).map { .reject($0) } ?? .accept
    }
  }

  /// The answer to a request that is not permitted; `nil` if it is.
  package func refusal(of request: HTTPRequest, needing needed: Right) -> HTTPResponse? {
    let right =
      if let list = self.list {
        list.value.right(of: request)
      } else {
        // Plain connections exist only where the port accepts both for a while.
        request.identity == nil || request.identity?.name != nil ? Right.operate : nil
      }
    guard let right else {
      var response = HTTPResponse.text(
        "say who you are: with a certificate, or with a token\n", .unauthorized)
      response.headers.append("WWW-Authenticate", "Bearer")
      return response
    }
    guard right < needed else { return nil }
    return .text("your right is '\(right)', and this needs '\(needed)'\n", .forbidden)
  }

  /// Which certificates may use `raftctl` at the raft port; `nil` without a list.
  var isOperator: (@Sendable (String) -> Bool)? {
    guard let list else { return nil }
    return { list.value.namesOperator($0) }
  }

  /// The fields by which the servers ask each other where their connections are plain.
  package var serversHeaders: HTTPHeaders {
    self.list?.value.serversToken.map { ["Authorization": "Bearer \($0)"] } ?? [:]
  }
}
