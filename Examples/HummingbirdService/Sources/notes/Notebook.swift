import RaftService

/// The replicated state: texts by name.
struct Notebook: ReplicatedState {
  static let operations: Operations<Notebook> = ["save": SaveNote.self]

  var texts = SortedMap<String, String>()
}

/// Creates a note, or replaces its text.
struct SaveNote: ReplicatedOperation {
  var name: String
  var text: String

  func apply(to notebook: inout Notebook, in step: Step<Notebook>) {
    notebook.texts[self.name] = self.text
  }
}
