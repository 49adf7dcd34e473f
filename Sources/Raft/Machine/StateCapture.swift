import RaftConcurrency

/// A copy of a machine that has no digest of its own, taken in order to hash it.
///
/// The default of ``StateMachine/digest`` passes its machine here. So if a wrapper forwards
/// `digest`, the wrapped machine is compared; if it returns `nil` itself, nothing is.
struct StateCapture: Sendable {
  typealias Machine = any StateMachine & Codable

  private static let offered = TaskLocal<Guarded<[Machine]>?>(wrappedValue: nil)

  /// The machine, or those that it wraps; never empty.
  let machines: [Machine]

  /// Copies the machine; `nil` unless it is `Codable` and leaves `digest` to the library.
  init?(of machine: any UntypedMachine) {
    let offered = Guarded<[Machine]>([])
    guard Self.offered.withValue(offered, operation: { machine.digest() }) == nil else {
      return nil
    }
    self.machines = offered.withLock { $0 }
    if self.machines.isEmpty { return nil }
  }

  static func offer(_ machine: some StateMachine) {
    guard let offered = Self.offered.get(), let machine = machine as? Machine else { return }
    offered.withLock { $0.append(machine) }
  }

  func hash(with hasher: StateHasher) throws -> UInt64 {
    try self.machines.reduce(0) { StateHasher.mix($0, try hasher.hash(state: $1)) }
  }

  /// A hash that identifies the build: the versions and fields of this state, the initial one.
  func build() throws -> UInt64 {
    let hasher = StateHasher(readsObjects: true)
    _ = try self.hash(with: hasher)
    return self.machines.reduce(hasher.shape) { hash, machine in
      let type = type(of: machine)
      let retired = type.retiredFields.reduce(0) { $0 &+ hasher.hash(text: $1) }
      return StateHasher.mix(StateHasher.mix(hash, UInt64(type.version)), retired)
    }
  }

  /// Whether the value is an object, or has one among its properties outside of collections.
  static func hasObjects(_ value: Any) -> Bool {
    if type(of: value) is AnyObject.Type { return true }
    let mirror = Mirror(reflecting: value)
    return switch mirror.displayStyle {
    case .collection, .dictionary, .set: false
    default: mirror.children.contains { Self.hasObjects($0.value) }
    }
  }
}
