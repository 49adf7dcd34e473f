import RaftCommandLine

/// Something that users do again and again, and that must leave nothing behind.
///
/// A round checks its own results, so an activity that silently does nothing fails. It ends with a
/// state of the size with which it began.
struct Activity {
  /// Does the activity once; the rounds are numbered from 1.
  typealias Round = (Int) async throws -> Void

  let name: String
  /// How many rounds come before the first reading; a costly activity has fewer.
  let rounds: Int
  /// Creates what all rounds share and keep alive, such as a subscription, and returns the round.
  let begin: () async throws -> Round

  init(_ name: String, rounds: Int, begin: @escaping () async throws -> Round) {
    self.name = name
    self.rounds = rounds
    self.begin = begin
  }

  /// Creates an activity whose rounds share nothing.
  init(_ name: String, rounds: Int, round: @escaping Round) {
    self.init(name, rounds: rounds, begin: { round })
  }
}

/// A name for a key, a lock, a timer or a group that no other round uses.
///
/// It is too long to be stored inside a `String`, so each name that stays behind is a live block.
func uniqueName(_ kind: String, _ round: Int) -> String { "\(kind)-of-round-\(1_000_000 + round)" }

/// Ends the run unless a round has had the result that it should.
func require(_ condition: Bool, file: String = #fileID, line: Int = #line) throws(Failure) {
  guard condition else { throw Failure(.failed, "the condition at \(file):\(line) does not hold") }
}
