import RaftService
import RaftTesting

/// What one build of the agenda does with the requests to cancel a timer.
protocol AgendaBuild: SendableMetatype { static var cancels: Bool { get } }

enum CancellingBuild: AgendaBuild { static let cancels = true }
enum IgnoringBuild: AgendaBuild { static let cancels = false }

/// An item of the agenda, which is noted and announced at its time.
struct AgendaItem: Codable {
  var name: String
  /// Milliseconds after the time of the write or of the item that has planned it.
  var delay = 0
  var repetitions = 0
  var cancels: String?
  /// By how many bytes its event is longer than its name.
  var padding = 0
}

struct Agenda<Build: AgendaBuild>: ReplicatedState {
  typealias Event = String

  struct Plan: ReplicatedOperation {
    var items: [AgendaItem] = []
    var cancels: String?

    func apply(to agenda: inout Agenda, in step: Step<Agenda>) {
      for item in self.items { Note.schedule(item, after: step.now, in: step) }
      if Build.cancels, let cancels { step.cancelTimer(cancels) }
    }
  }

  struct Note: ReplicatedOperation {
    var item: AgendaItem
    var due: Timestamp

    static func schedule(_ item: AgendaItem, after time: Timestamp, in step: Step<Agenda>) {
      let due = time + .milliseconds(item.delay)
      step.schedule(Note(item: item, due: due), at: due, id: item.name)
    }

    func apply(to agenda: inout Agenda, in step: Step<Agenda>) {
      agenda.names.append(self.item.name)
      agenda.times.append(self.due)
      step.publish(self.item.name + String(repeating: " ", count: self.item.padding))
      if Build.cancels, let other = self.item.cancels { step.cancelTimer(other) }
      var next = self.item
      next.repetitions -= 1
      if next.repetitions >= 0 { Self.schedule(next, after: self.due, in: step) }
    }
  }

  static var operations: Operations<Self> { ["plan": Plan.self, "note": Note.self] }

  var names: [String] = []
  var times: [Timestamp] = []
}
