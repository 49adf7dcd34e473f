internal import Raft

/// One rule of the stores' contract, with the test for it.
///
/// A case needs no test framework. With swift-testing:
/// ```swift
/// @Test(arguments: StoreTestSuite.cases(for: MyStores()))
/// func conforms(_ rule: StoreCase) async throws {
///   try await rule.run(against: MyStores())
/// }
/// ```
public struct StoreCase: Sendable, Identifiable {
  /// The rule, as a sentence without its full stop; unique among all cases.
  public let name: String
  /// The part of the contract with this rule.
  public let contract: String
  /// How long a store must keep its data for this case.
  public let retention: StoreRetention
  /// What the case does to the stores besides using them.
  public let trial: StoreTrial

  private enum Body: Sendable {
    /// Uses the stores of one node, which are opened for it.
    case stores(@Sendable (StoreFixture) async throws -> Void)
    /// Opens the stores of several nodes by itself.
    case cluster(@Sendable (any StoreFactory, _ limit: Duration?) async throws -> Void)
  }

  private let body: Body
  private var examinedOneIn = 1

  /// The name.
  public var id: String { self.name }

  init(
    _ name: String, contract: String, retention: StoreRetention = .untilClosed,
    trial: StoreTrial = .use, body: @escaping @Sendable (StoreFixture) async throws -> Void
  ) {
    self.name = name
    self.contract = contract
    self.retention = retention
    self.trial = trial
    self.body = .stores(body)
  }

  init(
    _ name: String, contract: String,
    cluster: @escaping @Sendable (any StoreFactory, _ limit: Duration?) async throws -> Void
  ) {
    self.name = name
    self.contract = contract
    self.retention = .untilClosed
    self.trial = .use
    self.body = .cluster(cluster)
  }

  /// Tests stores of this factory at a new location.
  ///
  /// `limit` is the longest wait for a store to report that a write is durable. With `nil` the case
  /// waits without a limit, and uses no clock unless it runs the real nodes of ``ClusterSuite``.
  ///
  /// - Throws: ``StoreFinding`` if the stores, or the factory, break the rule.
  public func run(
    against factory: some StoreFactory, waitingAtMost limit: Duration? = .seconds(10)
  ) async throws(StoreFinding) {
    do {
      try self.requireSuited(factory)
      switch self.body {
      case .stores(let body): try await self.run(body, against: factory, waitingAtMost: limit)
      case .cluster(let body): try await body(factory, limit)
      }
    } catch {
      throw StoreFinding(
        caseName: self.name, contract: self.contract, deviation: ExpectationFailure(error))
    }
  }

  /// Returns a copy of the case that examines only one in `count` power cuts and corrupt bytes.
  package func examining(oneIn count: Int) -> StoreCase {
    var sample = self
    sample.examinedOneIn = count
    return sample
  }

  /// Whether the case can test stores of this factory.
  func suits(_ factory: some StoreFactory) -> Bool {
    (self.retention == .untilClosed || factory.retention == .acrossReopening)
      && self.trial.suits(factory)
  }

  private func requireSuited(_ factory: some StoreFactory) throws {
    guard !self.suits(factory) else { return }
    let (expected, found) =
      switch self.trial {
      case .powerCut: ("a CrashingStoreFactory", "a factory that cannot cut the power")
      case .failure: ("a FailingStoreFactory", "a factory that cannot let a device fail")
      case .damage: ("a DamagingStoreFactory", "a factory that cannot corrupt its stores' data")
      case .use:
        ("stores that can be opened again", "a factory whose stores keep nothing after closing")
      }
    throw ExpectationFailure(
      expected: expected + ": take StoreTestSuite.cases(for:) to leave the cases out that these"
        + " stores are not made for", found: found)
  }

  private func run(
    _ body: (StoreFixture) async throws -> Void, against factory: some StoreFactory,
    waitingAtMost limit: Duration?
  ) async throws {
    let location = try await factory.makePlace()
    let outcome = await self.examine(location, of: factory, waitingAtMost: limit, body)
    do {
      try await factory.removePlace(location)
    } catch {
      // The finding of the case is more important than this error.
      try outcome.get()
      throw error
    }
    try outcome.get()
  }

  /// Opens the stores at the location, runs the body, and closes them whatever its result.
  private func examine<Factory: StoreFactory>(
    _ location: Factory.Place, of factory: Factory, waitingAtMost limit: Duration?,
    _ body: (StoreFixture) async throws -> Void
  ) async -> Result<Void, any Error> {
    do {
      let fixture = try await StoreFixture(
        waitingAtMost: limit, device: StoreDevice(of: location, made: factory),
        opening: { try await factory.openStores(at: location) },
        askingAnother: {
          let other = try await factory.makePlace()
          let log = try await factory.openStores(at: other).log
          let stored = try await log.load()
          await log.close()
          try await factory.removePlace(other)
          return stored
        })
      fixture.examinedOneIn = self.examinedOneIn
      do {
        try await body(fixture)
        await fixture.close()
        return .success(())
      } catch {
        await fixture.close()
        return .failure(error)
      }
    } catch {
      return .failure(error)
    }
  }
}

extension StoreCase: CustomStringConvertible {
  /// The name.
  public var description: String { self.name }
}
