public import RaftMemoryStore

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

  /// From now on, passes copies of what a killed process would leave of a location to the closure.
  ///
  /// In such a copy every write is readable, but a power cut still takes those that were not synced.
  /// Make one before each sync, on any thread.
  ///
  /// If the location is a `SimulatedFileSystem`, the default makes a copy before each of its
  /// operations. For other locations it makes none, and kills are not tested.
  func observeKills(at location: Place, _ body: @escaping @Sendable (Place) -> Void)
}

extension CrashingStoreFactory {
  /// Makes no copies.
  public func observeKills(at location: Place, _ body: @escaping @Sendable (Place) -> Void) {}
}

extension CrashingStoreFactory where Place == SimulatedFileSystem {
  /// Copies the disk before each operation that changes or syncs it.
  public func observeKills(at location: Place, _ body: @escaping @Sendable (Place) -> Void) {
    location.observeOperations { _, copy in body(copy) }
  }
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
  typealias KillObserver = @Sendable (@escaping @Sendable (KillImage) -> Void) -> Void

  /// Copies what a power cut leaves; takes a seed.
  var cut: (@Sendable (UInt64) throws -> CrashImage)?
  /// Passes what a killed process leaves to a closure, from now on.
  var observeKills: KillObserver?
  /// Lets the device fail, or repairs it.
  var setBroken: (@Sendable (Bool) -> Void)?
  /// Changes bytes in copies of the location.
  var corruption: StoreCorrupter?

  /// The device of a location.
  init<Factory: StoreFactory>(of location: Factory.Place, made by: Factory) {
    self.cut = (by as? any CrashingStoreFactory)?.cutter(of: location)
    self.observeKills = (by as? any CrashingStoreFactory)?.killObserver(of: location)
    self.setBroken = (by as? any FailingStoreFactory)?.breaker(of: location)
    self.corruption = (by as? any DamagingStoreFactory)?.damage(of: location)
  }
}

/// What a power cut left of a location.
struct CrashImage: Sendable {
  let open: @Sendable () async throws -> StorePair
  let remove: @Sendable () async throws -> Void
}

/// What a killed process left of a location, with the writes that are not durable yet.
struct KillImage: Sendable {
  let stores: CrashImage
  /// Copies what a power cut leaves of this image; takes a seed.
  let cut: @Sendable (UInt64) throws -> CrashImage
}

extension CrashingStoreFactory {
  fileprivate func cutter(
    of location: any Sendable
  ) -> (@Sendable (UInt64) throws -> CrashImage)? {
    guard let location = location as? Place else { return nil }
    return { seed in self.image(of: try self.remains(of: location, seed: seed)) }
  }

  fileprivate func killObserver(of location: any Sendable) -> StoreDevice.KillObserver? {
    guard let location = location as? Place else { return nil }
    return { body in
      self.observeKills(at: location) { left in
        body(
          KillImage(
            stores: self.image(of: left),
            cut: { seed in self.image(of: try self.remains(of: left, seed: seed)) }))
      }
    }
  }

  private func image(of location: Place) -> CrashImage {
    CrashImage(
      open: { try await self.openStores(at: location) },
      remove: { try await self.removePlace(location) })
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
