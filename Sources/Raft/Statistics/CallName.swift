import RaftConcurrency

/// The name under which the calls of an operation or query are measured.
///
/// It is an index into a process-wide table, so that a call finds its figures without hashing a
/// string. Only the application's operations, queries and cases of effects add to that table, so neither
/// clients nor tenants can make it grow.
package struct CallName: Hashable, Sendable {
  /// Whether a call writes, reads or performs a side effect; the raw values are used as labels of metrics.
  package enum Kind: String, Sendable {
    case operation, query, effect
  }

  private struct Entry: Hashable {
    let kind: Kind
    let text: String
    /// How a sentence refers to a built-in name; `nil` for a name that the application has listed.
    var phrase: String?
  }

  /// A command that is not an operation, or for a state in memory a batch of such commands.
  package static var command: CallName { CallName(index: 0) }
  /// Statements that are written without an operation.
  package static var sqlCommand: CallName { CallName(index: 1) }
  /// The steps of a schema migration.
  package static var migration: CallName { CallName(index: 2) }
  /// A statement that is read without a listed query.
  package static var sqlQuery: CallName { CallName(index: 3) }
  /// A closure that reads the state.
  package static var closure: CallName { CallName(index: 4) }
  /// A query whose type is not listed.
  package static var unlistedQuery: CallName { CallName(index: 5) }

  /// The table of all names; it begins with the built-in names above, in the order of their
  /// indexes.
  private static let entries = Guarded<[Entry]>([
    Entry(kind: .operation, text: "(command)", phrase: "a command"),
    Entry(kind: .operation, text: "(sql)", phrase: "a SQL command"),
    Entry(kind: .operation, text: "(migration)", phrase: "a migration"),
    Entry(kind: .query, text: "(sql)", phrase: "a SQL query"),
    Entry(kind: .query, text: "(closure)", phrase: "a reading closure"),
    Entry(kind: .query, text: "(unlisted)", phrase: "an unlisted query"),
  ])

  let index: Int

  init(index: Int) { self.index = index }

  /// The name of a listed operation or query; equal texts of one kind give the same name.
  package init(_ kind: Kind, listedAs text: String) {
    let entry = Entry(kind: kind, text: text)
    self.index = Self.entries.withLock { entries in
      if let index = entries.firstIndex(where: { $0.kind == kind && $0.text == text }) {
        return index
      }
      entries.append(entry)
      return entries.count - 1
    }
  }

  package var kind: Kind { self.entry.kind }
  package var text: String { self.entry.text }
  /// Whether the application has given the name.
  package var isListed: Bool { self.entry.phrase == nil }
  /// The name in a sentence, as in "the query 'report'".
  package var phrase: String { self.entry.phrase ?? "the \(self.kind) '\(self.text)'" }

  private var entry: Entry { Self.entries.withLock { $0[self.index] } }
}
