/// One of a node's two stores.
public enum StoreMedium: Hashable, Sendable, CaseIterable {
  /// The store for log and vote.
  case log
  /// The store for snapshots.
  case snapshots
}

/// Stores whose bytes can be changed while they are closed.
///
/// If a store has several files, number the bytes of all of them, one file after the other. Leave
/// out files without stored data, for example a lock.
public protocol DamagingStoreFactory: StoreFactory {
  /// How many bytes a closed store has.
  func byteCount(of medium: StoreMedium, at location: Place) throws -> Int

  /// Copies a location with closed stores, and changes the byte at this offset.
  func copy(of location: Place, damaging medium: StoreMedium, at offset: Int) throws -> Place
}

/// The functions that corrupt the bytes at a location.
struct StoreCorrupter: Sendable {
  let byteCount: @Sendable (StoreMedium) throws -> Int
  let corrupt: @Sendable (StoreMedium, Int) throws -> CrashImage
}

extension DamagingStoreFactory {
  func damage(of location: any Sendable) -> StoreCorrupter? {
    guard let location = location as? Place else { return nil }
    return StoreCorrupter(
      byteCount: { try self.byteCount(of: $0, at: location) },
      corrupt: { medium, offset in
        let copy = try self.copy(of: location, damaging: medium, at: offset)
        return CrashImage(
          open: { try await self.openStores(at: copy) },
          remove: { try await self.removePlace(copy) })
      })
  }
}
