import Raft
import RaftCluster

// Turns the monitor's measurements into log output and problems for the status.
extension CallMonitor {
  /// Creates the monitor of a server or host, which logs its slow calls.
  convenience init(_ options: ServerOptions, logger: NodeLogger, throttle: LogThrottle) {
    self.init(threshold: options.slowCallThreshold, clock: options.clock) { call in
      let kind: String = call.name.kind.rawValue
      let fields: [String: Any] = [kind: call.name.text, "duration": call.duration.secondsText]
      throttle.log(
        .warning, call.end == nil ? "\(kind) is still running" : "\(kind) was slow", fields,
        of: call.group, item: nil, topic: call.name.text,
        to: logger.of(group: call.group).log)
    }
  }

  /// The worst recent slow calls as problems, with at most two operations and two queries so that
  /// neither kind hides the other.
  var problems: [ServerHealth.Problem] {
    var named: [SlowCall] = []
    for call in self.recentSlowCalls
    where named.count(where: { $0.name.kind == call.name.kind }) < 2
      && !named.contains(where: { $0.name == call.name && $0.group == call.group })
    {
      named.append(call)
    }
    return named.map { ServerHealth.Problem(.slowCalls, "\($0.subject) \($0.predicate)") }
  }

  /// Returns the recent slow call that has most likely delayed writes, preferably one in `group`.
  ///
  /// A call on SQLite delays only its own group, whereas one in memory can block the thread that
  /// all groups share.
  func culprit(in group: String?) -> SlowCall? {
    let blocking: [SlowCall] = self.recentSlowCalls.filter(\.blocksWrites)
    return blocking.first { $0.group == group }
      ?? blocking.first { group == nil || $0.canBlockCore }
  }

  /// A phrase that names the listed operation and the group that have recently taken the most time,
  /// or `nil` if there are none.
  var busiest: String? {
    let figures: Figures = self.figures(of: .recent, groupsMax: 1)
    let operation = figures.names.first { $0.name.kind == .operation && $0.figures.count > 0 }
    var phrases: [String] = figures.groups.map { "the group '\($0.name)'" }
    if let name = operation?.name, name.isListed { phrases.insert(name.phrase, at: 0) }
    return phrases.isEmpty ? nil : phrases.joined(separator: " and to ")
  }
}

extension CallMonitor.SlowCall {
  /// The call as the subject of a sentence, such as "the query 'report' in the group 'acme'".
  var subject: String { self.name.phrase + (self.group.map { " in the group '\($0)'" } ?? "") }

  /// The duration as the rest of that sentence, such as "took 3 s".
  ///
  /// It is rounded, so that the replicas that ran the same operation mostly report the same text.
  var predicate: String {
    let milliseconds: Int64 = self.duration.nanoseconds / 1_000_000
    let step: Int64 = [1000, 100, 10].first { $0 <= milliseconds } ?? 1
    let rounded: Int64 = (milliseconds + step / 2) / step * step
    let time: String = rounded < 1000 ? "\(rounded) ms" : "\(rounded / 1000) s"
    return self.end == nil ? "has been running for \(time)" : "took \(time)"
  }
}

extension Duration {
  /// The duration in seconds with three decimals, such as `1.250s`.
  fileprivate var secondsText: String {
    let milliseconds: Int64 = self.nanoseconds / 1_000_000
    return "\(milliseconds / 1000).\(String(1000 + milliseconds % 1000).dropFirst())s"
  }
}

extension RaftServer {
  /// Lets the replica report its calls to the monitor of its server or host; call it before the
  /// node runs.
  func measureCalls(in group: String?) {
    let application: (any RaftApplication.Type)? = MachineCapabilities<Machine>.application
    let names: CallNames = application?.callNames ?? CallNames()
    self.shared.calls.list(names.all)
    self.node.measureCalls(
      with: self.shared.calls, group: group, queries: names.queries,
      operationsThrough: Machine.self is any ReplicatedState.Type
        ? self.forwarding.application?.buffer : nil)
  }
}

extension RaftApplication {
  fileprivate static var callNames: CallNames { self.operations.callNames }
}
