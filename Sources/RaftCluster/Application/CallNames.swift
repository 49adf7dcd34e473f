package import Raft

/// The names under which the operations and queries of an application are measured.
package struct CallNames: Sendable {
  package private(set) var all: [CallName] = []
  package private(set) var queries: [(type: ObjectIdentifier, name: CallName)] = []

  /// Those of a machine without operations.
  package init() {}

  /// Returns the name of a listed type; one with several names is measured under the first.
  mutating func add(_ type: any RaftOperation.Type, listedAs text: String) -> CallName {
    let isQuery: Bool = !(type is any WriteOperation.Type)
    let name: CallName =
      (type as? any LibraryCall.Type)?.callName
      ?? CallName(isQuery ? .query : .operation, listedAs: text)
    self.all.append(name)
    if isQuery { self.queries.append((ObjectIdentifier(type), name)) }
    return name
  }
}

/// An operation or query of the library, which is measured under a name that no application has listed.
package protocol LibraryCall {
  static var callName: CallName { get }
}

/// The command of a machine with operations, which are measured under their names.
private protocol ListedCommand {
  /// Returns the function that names a command, whose type must be this one.
  static func naming<Command>(_: Command.Type) -> @Sendable (Command) -> CallName
}

extension AnyOperation: ListedCommand {
  fileprivate static func naming<Command>(_: Command.Type) -> @Sendable (Command) -> CallName {
    precondition(Command.self == Self.self, "the command is not an operation")
    return { unsafeBitCast($0, to: Self.self).entry?.callName ?? .command }
  }
}

extension CallName {
  /// Returns the function that names the commands of a type; keep it, since finding it takes casts.
  package static func naming<Command>(_ type: Command.Type) -> @Sendable (Command) -> CallName {
    if let listed = type as? any ListedCommand.Type { return listed.naming(type) }
    let name: CallName = (type as? any LibraryCall.Type)?.callName ?? .command
    return { _ in name }
  }
}
