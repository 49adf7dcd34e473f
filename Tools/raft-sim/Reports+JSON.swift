import Raft
import RaftJSON
import RaftSimulator

extension SimulationReport {
  /// The report in one line.
  var json: String {
    var object: JSONObject = [
      "seed": .integer(self.scenario.seed), "steps": .integer(self.steps),
      "fingerprint": .string(String(self.fingerprint, radix: 16)),
    ]
    if let violation = self.violation {
      object["property"] = .string(violation.property.rawValue)
      object["step"] = .integer(violation.step)
      object["evidence"] = .string(violation.evidence)
      object["replay"] = .string(violation.replayCommand)
    }
    return JSON.object(object).text()
  }
}

extension TraceRecord {
  /// The record in one line; the hash of a state stands for everything that decides what the node
  /// does next.
  var json: String {
    var object: JSONObject = [
      "step": .integer(self.step), "time": .integer(self.time), "kind": .string(self.kind.rawValue),
    ]
    if let node = self.node { object["node"] = .integer(node.rawValue) }
    if let peer = self.peer { object["peer"] = .integer(peer.rawValue) }
    object["text"] = .string(self.text)
    if let state = self.state { object["hash"] = .string(String(state.hash, radix: 16)) }
    return JSON.object(object).text()
  }
}
