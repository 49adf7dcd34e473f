import RaftTesting
import Testing

/// Adds numbers.
struct Counter: SynchronousStateMachine, Codable {
  var count = 0

  mutating func apply(_ amount: Int, in context: ApplyContext) -> Int {
    self.count += amount
    return self.count
  }
}

/// The next version of ``Counter``, which multiplies by negative numbers.
struct SecondCounter: SynchronousStateMachine, Codable {
  static let version = 2
  var count = 0

  static func version(of amount: Int) -> Int { amount < 0 ? 2 : 1 }

  mutating func apply(_ amount: Int, in context: ApplyContext) -> Int {
    self.count = amount < 0 ? self.count * -amount : self.count + amount
    return self.count
  }
}

/// Records when its alarms ring, and publishes and performs each.
struct Alarms: ReplicatedState {
  typealias Event = String
  typealias Effect = String

  struct Ring: Codable, Equatable {
    let name: String
    let time: Timestamp
  }

  struct Set: ReplicatedOperation {
    let name: String
    let time: Timestamp
    var period: Duration?

    func apply(to state: inout Alarms, in step: Step<Alarms>) {
      step.schedule(Fire(name: self.name, period: self.period), at: self.time, id: self.name)
    }
  }

  struct Fire: ReplicatedOperation {
    let name: String
    let period: Duration?

    func apply(to state: inout Alarms, in step: Step<Alarms>) {
      state.rings.append(Ring(name: self.name, time: step.now))
      step.publish(self.name)
      step.perform(self.name)
      if let period { step.schedule(self, at: step.now + period, id: self.name) }
    }
  }

  static let operations: Operations<Alarms> = ["set": Set.self, "fire": Fire.self]
  var rings: [Ring] = []
}

/// The text of the ``TestClusterError`` that the body must throw.
func failure(
  sourceLocation: SourceLocation = #_sourceLocation, of body: () async throws -> Void
) async -> String {
  do { try await body() } catch let error as TestClusterError { return error.description } catch {
    Issue.record(error, sourceLocation: sourceLocation)
  }
  return "no TestClusterError"
}
