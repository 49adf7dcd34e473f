import RaftSimulator

/// A history as Jepsen's operations on independent compare-and-set registers; see FORMATS.md.
struct JepsenHistory {
  private struct Version: Hashable {
    let key: Int, number: UInt64
  }

  private let history: ClientHistory
  /// The value that was first read at each version, since Jepsen's registers have no versions.
  private var values: [Version: String] = [:]

  init(_ history: ClientHistory) {
    self.history = history
    for operation in history.operations.reversed() {
      guard case .succeeded(.read(let found)) = operation.outcome, let version = found.version
      else { continue }
      self.values[Version(key: operation.key, number: version)] = Self.text(found.value)
    }
  }

  /// One EDN map on a line for each invocation and each completion, in the order of their events.
  var text: String {
    var lines = Array(repeating: "", count: self.history.eventCount)
    // A process has one operation at a time, and one with an unknown outcome never ends.
    var processes: [Int: (number: Int, busyThrough: Int)] = [:]
    var processCount = 0
    for operation in self.history.operations {
      var process = processCount
      if let known = processes[operation.client], known.busyThrough < operation.invocation {
        process = known.number
      } else {
        processCount += 1
      }
      let (function, argument) = self.request(of: operation)
      let (type, result) = Self.completion(of: operation)
      processes[operation.client] = (process, type == "info" ? .max : operation.end ?? .max)
      func add(_ type: String, _ value: String, at index: Int, _ time: UInt64) {
        lines[index] = """
          {:index \(index), :time \(time), :process \(process), :type :\(type), :f :\(function), \
          :value [\(operation.key) \(value)]}\n
          """
      }
      add("invoke", argument, at: operation.invocation, operation.invokedAt)
      if let end = operation.end, let time = operation.endedAt {
        add(type, result ?? argument, at: end, time)
      }
    }
    return lines.joined()
  }

  private func request(of operation: ClientOperation) -> (function: String, argument: String) {
    switch operation.action {
    case .read: return ("read", "nil")
    case .write(let value): return ("write", "\(value)")
    case .compareAndSet(.value(let old), let new): return ("cas", "[\(Self.text(old)) \(new)]")
    case .compareAndSet(.version(let version), let new):
      // Clients expect only versions that they have read. For any other, a write claims less.
      let old = version == 0 ? "nil" : self.values[Version(key: operation.key, number: version)]
      return old.map { ("cas", "[\($0) \(new)]") } ?? ("write", "\(new)")
    }
  }

  private static func completion(of operation: ClientOperation) -> (type: String, value: String?) {
    switch operation.outcome {
    case .succeeded(.read(let found)): ("ok", Self.text(found.value))
    case .succeeded(.written): ("ok", nil)
    case .succeeded(.mismatched), .failed: ("fail", nil)
    // A read has no effect, and each open operation doubles a checker's search.
    case .unknown, .pending: (operation.action == .read ? "fail" : "info", nil)
    }
  }

  private static func text(_ value: UInt64?) -> String { value.map { "\($0)" } ?? "nil" }
}
