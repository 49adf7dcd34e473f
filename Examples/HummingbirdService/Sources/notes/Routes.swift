import Hummingbird
import RaftService

/// The routes that read and write notes.
func addRoutes(to router: Router<BasicRequestContext>, over node: RaftNode<Notebook>) {
  router.get("notes/{name}") { request, context in
    let name = try context.parameters.require("name")
    let text: String?
    do throws(ReadError) {
      // Shows every write that any server has acknowledged before.
      try await node.linearizableRead()
      text = try await node.read { $0.texts[name] }
    } catch .notLeader(let leader?) {
      throw HTTPError(asking: leader, for: request)
    } catch {
      throw HTTPError(.serviceUnavailable, message: "\(error)")
    }
    guard let text else { throw HTTPError(.notFound) }
    return text
  }

  router.put("notes/{name}") { request, context in
    let name = try context.parameters.require("name")
    let body = try await request.body.collect(upTo: 65536)
    // Without the type behind `throws`, a closure takes the error for any one, and `.notLeader` is
    // unknown.
    do throws(WriteError) {
      try await node.write(Notebook.Note(name: name, text: String(buffer: body)))
    } catch .notLeader(let leader?) {
      throw HTTPError(asking: leader, for: request)
    } catch .transferring(to: let next) {
      throw HTTPError(asking: next, for: request)
    } catch {
      // A note may be written twice, so a client can retry even if the outcome is unknown.
      throw HTTPError(.serviceUnavailable, message: "\(error)")
    }
    return HTTPResponse.Status.noContent
  }
}

extension HTTPError {
  /// Sends a client to the server that leads, whose address is in the membership.
  fileprivate init(asking leader: LeaderHint, for request: Request) {
    guard let address = leader.member?.metadata["http"] else {
      self.init(.serviceUnavailable, message: "\(leader) leads, and its address is unknown")
      return
    }
    self.init(
      .temporaryRedirect, headers: [.location: "http://\(address)\(request.uri)"],
      message: "\(leader) leads")
  }
}
