import RaftService

/// An application that records when its alarms ring, and announces each as an event and an effect.
struct Alarms: ReplicatedState {
  typealias Event = String
  typealias Effect = String

  struct Ringing: Codable, Equatable {
    var name: String
    var time: Timestamp
  }

  /// Sets the alarm with this name, and returns when it is due.
  struct Arm: ReplicatedOperation {
    enum Failure: Error, Codable, Equatable { case negative(Int) }

    var name: String
    var seconds: Int
    var repetitions = 0

    func apply(to alarms: inout Alarms, in step: Step<Alarms>) throws(Failure) -> Timestamp {
      let due = step.now + .seconds(self.seconds)
      step.schedule(Ring(alarm: self), at: due, id: self.name)
      guard self.seconds >= 0 else { throw .negative(self.seconds) }
      return due
    }
  }

  struct Disarm: ReplicatedOperation {
    var name: String

    func apply(to alarms: inout Alarms, in step: Step<Alarms>) { step.cancelTimer(self.name) }
  }

  struct Ring: ReplicatedOperation {
    var alarm: Arm

    func apply(to alarms: inout Alarms, in step: Step<Alarms>) {
      alarms.rung.append(Ringing(name: self.alarm.name, time: step.now))
      step.publish(self.alarm.name)
      step.perform(self.alarm.name)
      guard self.alarm.repetitions > 0 else { return }
      var next = self.alarm
      next.repetitions -= 1
      step.schedule(Ring(alarm: next), at: step.now + .seconds(next.seconds), id: next.name)
    }
  }

  /// Schedules an operation that is not listed.
  struct Forget: ReplicatedOperation {
    func apply(to alarms: inout Alarms, in step: Step<Alarms>) {
      step.schedule(Unlisted(), at: step.now)
    }
  }

  struct Unlisted: ReplicatedOperation {
    func apply(to alarms: inout Alarms, in step: Step<Alarms>) {}
  }

  struct Count: ReplicatedQuery {
    func run(on alarms: Alarms) -> Int { alarms.rung.count }
  }

  static let operations: Operations<Alarms> = [
    "arm": Arm.self, "disarm": Disarm.self, "ring": Ring.self, "forget": Forget.self,
    "count": Count.self,
  ]

  var rung: [Ringing] = []

  var names: [String] { self.rung.map(\.name) }
}

extension Alarms.Ring {
  init(_ name: String) { self.init(alarm: Alarms.Arm(name: name, seconds: 0)) }
}

extension EventSequence {
  /// The next events.
  func take(_ count: Int) async throws -> [(event: Event, position: EventPosition)] {
    try await self.prefix(count).reduce(into: []) { $0.append($1) }
  }
}
