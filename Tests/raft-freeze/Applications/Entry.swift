import Raft

/// The only write of the journals: it adds a line, and then does what its purpose says.
///
/// Releases have stored this type, so its names and the meaning of its cases must not change.
struct Entry: Codable, Sendable {
  enum Purpose: Codable, Sendable {
    /// Nothing follows.
    case note(Details?)
    /// It asks for a timer, an event and an effect if it can, and then throws ``Rejection``.
    case failure
    /// It asks for the timers, events and effects that every release with operations has.
    case plan
    /// It asks for a recurring timer, and for effects with options.
    case planWithOptions
    /// It asks for effects whose completions learn a cancellation, or that stay when given up.
    case planWithOutcomes
    /// It asks for an effect with a retry delay of zero.
    case invalidPlan
    /// It asks for an effect that is named like the entry.
    case effect
    /// It is the operation of a timer, and publishes an event.
    case timer
    /// It is the completion of an effect.
    case completion
    /// It cancels a timer and an effect of the plans with the same name.
    case cancellation
  }

  var name: String
  var purpose: Purpose

  init(_ name: String, _ purpose: Purpose = .note(nil)) {
    self.name = name
    self.purpose = purpose
  }

  var fails: Bool {
    if case .failure = self.purpose { true } else { false }
  }
}

/// The error of an entry that fails after it has added its line.
struct Rejection: Error, Codable {}
