import RaftConcurrency

/// The encoded initial values of a node's `Codable` machines, also of wrapped ones.
///
/// A snapshot carries the initial state of the build that wrote it. So an older build knows which
/// unknown properties were never changed, and a newer one which properties the writer did not have.
final class InitialStates: Sendable {
  /// The initial states of the node that is recovering, freezing or restoring its machine.
  static let current = TaskLocal<InitialStates?>(wrappedValue: nil)

  private let items = Guarded<[ObjectIdentifier: [UInt8]]>([:])
  private let copied = Guarded<Set<ObjectIdentifier>>([])
  /// The machines whose states have turned out to be encodable only as a whole.
  let unstreamed = Guarded<Set<ObjectIdentifier>>([])

  /// Notes a machine that has applied nothing yet.
  static func note<Machine>(_ machine: Machine) {
    guard let states = Self.current.get(), let value = machine as? any Codable else { return }
    var item: [UInt8] = []
    guard (try? ItemWriter.append(value, to: &item)) != nil else { return }
    states.items.withLock { $0[ObjectIdentifier(Machine.self)] = item }
  }

  /// The encoded initial state of this type; `nil` outside a node, or if it implements `recover()`.
  static func item(of machine: Any.Type) -> [UInt8]? {
    Self.current.get()?.items.withLock { $0[ObjectIdentifier(machine)] }
  }

  /// Whether a machine of this type was noted, and so keeps its state in memory.
  func knows(_ machine: Any.Type) -> Bool {
    self.items.withLock { $0[ObjectIdentifier(machine)] != nil }
  }

  /// Notes that the default of `freeze()` copies machines of this type.
  static func noteCopied(_ machine: Any.Type) {
    Self.current.get()?.copied.withLock { _ = $0.insert(ObjectIdentifier(machine)) }
  }

  /// Whether the default `freeze()` has copied such a machine, which shows that the application
  /// relies on its copies not changing.
  func wasCopied(_ machine: Any.Type) -> Bool {
    self.copied.withLock { $0.contains(ObjectIdentifier(machine)) }
  }

  /// Calls the body with these states as the task-local ``current``.
  func run<Value>(_ body: () async throws -> Value) async throws -> Value {
    try await Self.current.withValue(self) { try await body() }
  }
}
