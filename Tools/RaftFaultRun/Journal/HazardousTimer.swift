import RaftService

/// Sets a timer whose operation meets a ``Hazard``; neither operation changes the journal.
package struct HazardousTimer: Codable, Hashable, Sendable {
  enum Form: String, Codable, CaseIterable {
    case once, recurring
    /// It completes an effect that succeeds at once.
    case completion
  }

  /// The ID of the timer, or the name of its effect.
  static let name = "hazard"

  let hazard: UInt64
  /// `nil` in the operation of the timer itself.
  var form: Form?

  func apply<Application>(
    in step: Step<Application>, operation: (Self) -> some WriteOperation<Application>
  ) where Application.Effect == JournalEntry {
    let firing = operation(Self(hazard: self.hazard))
    switch self.form {
    case nil: Hazard.meet(self.hazard)
    case .once: step.schedule(firing, after: .milliseconds(300), id: Self.name)
    // Its next run is due long before an operator can act.
    case .recurring: step.schedule(firing, every: .milliseconds(300), id: Self.name)
    case .completion:
      step.perform(JournalEntry(kind: .fire, write: 0, timer: 0), name: Self.name, then: firing)
    }
  }
}
