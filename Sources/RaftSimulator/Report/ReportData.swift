import Raft
package import RaftJSON

/// A timeline as data of a page; the script on the page reads the same array indexes.
struct ReportData {
  private let timeline: Timeline
  private var indices: [NodeID: Int] = [:]

  init(_ timeline: Timeline) {
    self.timeline = timeline
    for (index, node) in timeline.nodes.enumerated() { self.indices[node] = index }
  }

  /// The data as JSON that may stand in a script element.
  var text: String { self.value.text().escapedForScript }

  private var value: JSON {
    .object([
      "title": .string(self.timeline.title),
      "end": .integer(self.timeline.end),
      "nodes": .array(self.timeline.nodes.map { .string("\($0)") }),
      "before": .array(self.timeline.nodes.map(self.firstState)),
      "steps": .array(self.timeline.steps.map(self.value)),
      "messages": .array(self.timeline.messages.map(self.value)),
      "faults": .array(self.timeline.faults.map(self.value)),
      "spans": .array(self.timeline.spans.map(self.value)),
      "calls": .array(self.timeline.calls.map(self.value)),
      "violation": self.violation,
    ])
  }

  private func index(_ node: NodeID?) -> JSON {
    .integer(node.flatMap { self.indices[$0] } ?? -1)
  }

  private func time(_ time: Timeline.Moment?) -> [JSON] {
    guard let time else { return [-1, -1, -1] }
    return [.integer(time.order), .integer(time.step), .integer(time.time)]
  }

  private func firstState(of node: NodeID) -> JSON {
    self.value(self.timeline.steps.first { $0.node == node }?.before)
  }

  private func value(_ state: Timeline.State?) -> JSON {
    guard let state else { return nil }
    func text(_ value: (some CustomStringConvertible)?) -> JSON {
      .string(value.map(\.description) ?? "-")
    }
    return [
      .string(state.role.word), .string("\(state.vote)"), text(state.purged), text(state.last),
      text(state.durable), text(state.committed), text(state.applied), .string(state.membership),
      // Recordings have no fingerprint of the state.
      .string(state.hash == 0 ? "" : String(state.hash, radix: 16)),
    ]
  }

  private func value(_ step: Timeline.Step) -> JSON {
    .array(
      self.time(step.moment) + [
        self.index(step.node), .string(step.kind), .string(step.text),
        .integer(step.message ?? -1), .array(step.commands.map { .string($0) }),
        .array(step.changes.map { .string($0) }),
        // What did not change is not repeated.
        step.after == step.before && step.after != nil ? 0 : self.value(step.after),
      ])
  }

  private func value(_ message: Timeline.Message) -> JSON {
    .array(
      self.time(message.sent) + [
        .integer(message.number), .string(message.name), .string(message.text),
        self.index(message.from), self.index(message.to),
        .array(message.arrivals.map { .array(self.time($0)) }),
        message.lost.map { .array(self.time($0)) } ?? .null,
      ])
  }

  private func value(_ fault: Timeline.Fault) -> JSON {
    .array(
      self.time(fault.moment) + [self.index(fault.node), .string(self.timeline.text(of: fault))])
  }

  private func value(_ span: Timeline.Span) -> JSON {
    let groups = Timeline.groups(of: self.timeline.nodes, without: span.links)
    let groupOfNode = self.timeline.nodes.map { node in
      groups.firstIndex { $0.contains(node) } ?? 0
    }
    let deaf = self.timeline.nodes.map { node in
      let lost = span.links.filter { $0.from == node || $0.to == node }
      return lost.map { "n\($0.from) \u{2192} n\($0.to)" }.joined(separator: ", ")
    }
    return [
      .string(span.kind.rawValue), self.index(span.node), .integer(span.from), .integer(span.upTo),
      .array(span.kind == .cut ? groupOfNode.map { .integer($0) } : []),
      .array(span.kind == .cut ? deaf.map { .string($0) } : []),
    ]
  }

  private func value(_ call: Timeline.Call) -> JSON {
    .array(
      self.time(call.asked) + [
        .integer(call.number), self.index(call.node), .string(call.question),
        .string(call.answer), .string(call.ending?.rawValue ?? "pending"),
        call.ended.map { .array(self.time($0)) } ?? .null,
      ])
  }

  private var violation: JSON {
    guard let violation = self.timeline.violation else { return nil }
    return .array(
      self.time(violation.moment) + [.string(violation.title), .string(violation.explanation)])
  }
}

extension JSON {
  /// A number without a fraction.
  package static func integer(_ value: some BinaryInteger) -> JSON { .number(JSONNumber(value)) }

  /// An object of named counts, in their order.
  package static func counts(_ counts: [(String, Int)]) -> JSON {
    .object(counts.reduce(into: JSONObject()) { $0[$1.0] = .integer($1.1) })
  }
}
