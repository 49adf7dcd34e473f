package import Raft

/// The names under which an application's operations and queries appear in metrics.
package struct CallNames: Sendable {
  /// The names of all listed operations and queries.
  package private(set) var all: [CallName] = []
  /// The name of each listed query, with its type.
  package private(set) var queries: [(type: ObjectIdentifier, name: CallName)] = []

  /// Creates an empty list, which is also that of a state machine without operations.
  package init() {}

  /// Adds a type that the application has listed, and returns the name for its metrics.
  ///
  /// A type that is listed under several names is measured under the first.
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

/// One of the library's own operations or queries, which has a fixed name in metrics.
package protocol LibraryCall {
  static var callName: CallName { get }
}

/// A command type that wraps operations, each of which is measured under its own name.
private protocol ListedCommand {
  /// Returns a function that gives the name of a command; `Command` must be `Self`.
  static func naming<Command>(_: Command.Type) -> @Sendable (Command) -> CallName
}

extension AnyOperation: ListedCommand {
  fileprivate static func naming<Command>(_: Command.Type) -> @Sendable (Command) -> CallName {
    precondition(Command.self == Self.self, "the command is not an operation")
    return { unsafeBitCast($0, to: Self.self).entry?.callName ?? .command }
  }
}

extension CallName {
  /// The name under which the attempts of a side effect are measured: its case, or else its type.
  init(ofEffect effect: Any) {
    self.init(.effect, listedAs: commandName(of: effect))
  }

  /// Returns a function that gives the metrics name of each command of this type.
  ///
  /// Store the result, because finding it takes slow dynamic casts.
  package static func naming<Command>(_ type: Command.Type) -> @Sendable (Command) -> CallName {
    if let listed = type as? any ListedCommand.Type { return listed.naming(type) }
    let name: CallName = (type as? any LibraryCall.Type)?.callName ?? .command
    return { _ in name }
  }
}
