import Raft
import RaftHTTPTransport
package import RaftJSON
package import RaftService

extension AdmissionError: JSONShape {
  /// Writes the error; `NotCaughtUp` also has the `reason`, and `ForwardToLeader` the `message`, which
  /// earlier clients ignore.
  package func write(to writer: inout JSONWriter) {
    if let reason, self.error == .noQuorum {
      let content: JSON = [
        "leader_id": .null, "leader_node": .null, "reason": "NoQuorum", "message": .string(reason),
      ]
      return writer.object { $0.member("ForwardToLeader", content) }
    }
    guard let reason, case .notCaughtUp(let id) = self.error else {
      return writer.write(self.error)
    }
    writer.object { writer in
      writer.member("NotCaughtUp") { writer in
        writer.object { writer in
          writer.member("node_id", id)
          writer.member("reason", reason)
        }
      }
    }
  }

  package init(json: JSONNode) throws(JSONError) {
    let error = try MembershipChangeError(json: json)
    var reason: String?
    if case .notCaughtUp = error { reason = try json["NotCaughtUp"].optional("reason")?.string() }
    if error == .noQuorum { reason = try? json["ForwardToLeader"].optional("message")?.string() }
    self.init(error, reason: reason)
  }
}
