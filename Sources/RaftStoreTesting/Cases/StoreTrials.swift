/// Stores whose power can be cut.
///
/// The cases of ``PowerCutSuite`` use the stores without interruption. After each call and at each
/// report they take a copy of what a power cut would leave at that time, and later open each copy
/// like any location.
///
/// For a store on a `SimulatedFileSystem`, the copy is a copy of the disk after a simulated
/// crash. For a store on the machine's own disk it may be a copy of its files, which shows what
/// remains when the process ends.
public protocol CrashingStoreFactory: StoreFactory {
  /// Copies what a power cut at this time would leave of a location.
  ///
  /// The stores at `location` stay open and may be writing. Called from any thread, also within
  /// their reports. Where the result is random, use the seed. If log and snapshots are on two
  /// devices, copy the log first: a snapshot is durable before the log is purged.
  func remains(of location: Place, seed: UInt64) throws -> Place
}

/// Stores whose device can be made to fail.
public protocol FailingStoreFactory: StoreFactory {
  /// Lets every later write and sync to the device of this location fail.
  func breakDevice(of location: Place)

  /// Repairs the device; earlier failures stay.
  func repairDevice(of location: Place)
}

/// What a case needs besides stores.
public enum StoreTrial: Hashable, Sendable {
  /// Nothing else.
  case use
  /// A ``CrashingStoreFactory``.
  case powerCut
  /// A ``FailingStoreFactory``.
  case failure
  /// A ``DamagingStoreFactory``.
  case damage

  /// Whether this factory provides it.
  func suits(_ factory: some StoreFactory) -> Bool {
    switch self {
    case .use: true
    case .powerCut: factory is any CrashingStoreFactory
    case .failure: factory is any FailingStoreFactory
    case .damage: factory is any DamagingStoreFactory
    }
  }
}

/// The parts of a factory that change a location from outside; `nil` if it does not have them.
struct StoreDevice: Sendable {
  /// Copies what a power cut leaves; takes a seed.
  var cut: (@Sendable (UInt64) throws -> CrashImage)?
  /// Lets the device fail, or repairs it.
  var setBroken: (@Sendable (Bool) -> Void)?
  /// Changes bytes in copies of the location.
  var corruption: StoreCorrupter?

  /// The device of a location.
  init<Factory: StoreFactory>(of location: Factory.Place, made by: Factory) {
    self.cut = (by as? any CrashingStoreFactory)?.cutter(of: location)
    self.setBroken = (by as? any FailingStoreFactory)?.breaker(of: location)
    self.corruption = (by as? any DamagingStoreFactory)?.damage(of: location)
  }
}

/// What a power cut left of a location.
struct CrashImage: Sendable {
  let open: @Sendable () async throws -> StorePair
  let remove: @Sendable () async throws -> Void
}

extension CrashingStoreFactory {
  fileprivate func cutter(
    of location: any Sendable
  ) -> (@Sendable (UInt64) throws -> CrashImage)? {
    guard let location = location as? Place else { return nil }
    return { seed in
      let left = try self.remains(of: location, seed: seed)
      return CrashImage(
        open: { try await self.openStores(at: left) },
        remove: { try await self.removePlace(left) })
    }
  }
}

extension FailingStoreFactory {
  fileprivate func breaker(of location: any Sendable) -> (@Sendable (Bool) -> Void)? {
    guard let location = location as? Place else { return nil }
    return { isBroken in
      if isBroken { self.breakDevice(of: location) } else { self.repairDevice(of: location) }
    }
  }
}
