#if !BEFORE_0_4
import RaftService

/// What the operations of the journals in memory and on SQLite have in common: their actions.
///
/// The name of an entry is that of its ``Round``, and begins the names of all that it asks for. The last
/// word of an effect says what the handler of a ``Round`` does with it.
protocol EntryOperation: WriteOperation where State.Event == String, State.Effect == String {
  var entry: Entry { get }

  init(entry: Entry)
}

extension EntryOperation {
  func line(in step: Step<State>) -> Line {
    var outcome: String?
    #if !BEFORE_0_6
    outcome = step.effectOutcome.map { $0.failure == nil ? "succeeded" : "failed" }
    #endif
    #if !BEFORE_0_7
    if let value = try? step.effectOutcome?.value(as: String.self) { outcome = value }
    if step.effectOutcome?.status == .cancelledBeforeAttempt { outcome = "cancelled" }
    #endif
    return Line(of: self.entry, outcome: outcome, in: step.context)
  }

  func askForActions(in step: Step<State>) {
    let name = self.entry.name
    switch self.entry.purpose {
    case .note, .completion: break
    case .failure:
      step.schedule(self.operation("dropped timer", .timer), at: step.now + Round.timerDelay)
      step.publish("\(name) dropped event")
      step.perform("\(name) dropped effect fails")
    case .plan: self.plan(in: step)
    case .planWithOptions: self.planWithOptions(in: step)
    case .planWithOutcomes: self.planWithOutcomes(in: step)
    case .invalidPlan:
      #if !BEFORE_0_6
      step.perform("\(name) effect fails", retries: EffectRetries(pause: .zero))
      #endif
    case .effect: step.perform(name)
    case .timer: step.publish("\(name) has fired")
    case .cancellation:
      step.cancelTimer("\(name) spare timer")
      #if !BEFORE_0_6
      step.cancelEffect("\(name) spare effect")
      #endif
    }
  }

  private func plan(in step: Step<State>) {
    let (name, later) = (self.entry.name, step.now + Round.timerDelay)
    step.schedule(self.operation("due timer", .timer), at: step.now)
    step.schedule(self.operation("failing timer", .failure), at: step.now)
    step.schedule(self.operation("timer", .timer), at: later)
    step.schedule(self.operation("named timer", .timer), at: later, id: "\(name) named timer")
    step.schedule(self.operation("spare timer", .timer), at: later, id: "\(name) spare timer")
    step.publish("\(name) event")
    step.perform("\(name) effect succeeds")
    step.perform("\(name) effect fails")
  }

  private func planWithOptions(in step: Step<State>) {
    #if !BEFORE_0_6
    let name = self.entry.name
    step.schedule(
      self.operation("recurring timer", .timer), every: Round.timerDelay,
      id: "\(name) recurring timer")
    step.perform("\(name) order succeeds", then: self.operation("order", .completion))
    step.perform(
      "\(name) payment fails", queue: EffectQueue("\(name) payments", concurrency: 1, capacity: 10),
      retries: EffectRetries(attempts: 1000, pause: .seconds(2)),
      then: self.operation("payment", .completion))
    // The follow-up must wait in this queue until the reminder has used up its attempts.
    let queue = EffectQueue("\(name) reminders", concurrency: 1)
    step.perform(
      "\(name) reminder fails", queue: queue,
      retries: EffectRetries(
        attempts: 3, pause: Round.firstRetryDelay, pauseMax: Round.secondRetryDelay),
      then: self.operation("reminder", .completion))
    step.perform("\(name) follow-up waits", queue: queue)
    step.perform("\(name) spare effect fails", name: "\(name) spare effect")
    step.perform("\(name) dead letter fails", retries: EffectRetries(attempts: 1))
    // The cancellation drops the completion too.
    step.perform(
      "\(name) forgotten effect fails", name: "forgotten",
      then: self.operation("forgotten effect", .completion))
    step.cancelEffect("forgotten")
    #endif
  }

  private func planWithOutcomes(in step: Step<State>) {
    #if !BEFORE_0_7
    let name = self.entry.name
    step.perform(
      "\(name) kept dead letter fails", retries: EffectRetries(attempts: 1, keepsGivenUp: true),
      then: self.operation("kept dead letter", .completion))
    step.perform(
      "\(name) cancelled effect fails", name: "cancelled",
      then: self.operation("cancelled effect", .completion))
    step.cancelEffect("cancelled", keepingCompletion: true)
    #endif
  }

  private func operation(_ name: String, _ purpose: Entry.Purpose) -> Self {
    Self(entry: Entry("\(self.entry.name) \(name)", purpose))
  }
}
#endif
