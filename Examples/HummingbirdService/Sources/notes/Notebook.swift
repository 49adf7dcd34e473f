import RaftService

/// The replicated state: texts by name.
struct Notebook: ReplicatedState {
  static let operations: Operations<Notebook> = ["save": SaveNote.self, "append": AppendLine.self]

  /// A note has changed, and now has this many bytes.
  struct Event: Codable {
    var name: String
    var length: Int
  }

  var texts = SortedMap<String, String>()
}

/// Creates a note, or replaces its text.
struct SaveNote: ReplicatedOperation {
  var name: String
  var text: String

  func apply(to notebook: inout Notebook, in step: Step<Notebook>) {
    notebook.texts[self.name] = self.text
    step.publish(.init(name: self.name, length: self.text.utf8.count))
  }
}

/// Adds a line to a note or creates it, and returns its new length in bytes.
struct AppendLine: ReplicatedOperation {
  var name: String
  var line: String

  func apply(to notebook: inout Notebook, in step: Step<Notebook>) -> Int {
    let text = notebook.texts[self.name].map { "\($0)\n\(self.line)" } ?? self.line
    SaveNote(name: self.name, text: text).apply(to: &notebook, in: step)
    return text.utf8.count
  }
}
