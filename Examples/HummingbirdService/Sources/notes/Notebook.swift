import RaftService

/// The replicated state: texts by name.
struct Notebook: SynchronousStateMachine, Codable {
  /// The command: this note has this text from now on.
  struct Note: Codable {
    var name: String
    var text: String
  }

  private(set) var texts = SortedMap<String, String>()

  mutating func apply(_ note: Note, in context: ApplyContext) {
    self.texts[note.name] = note.text
  }
}
