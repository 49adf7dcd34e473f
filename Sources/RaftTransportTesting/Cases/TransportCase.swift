internal import RaftStoreTesting

/// One rule of the transports' contract, with the test for it.
///
/// A case needs no test framework. With swift-testing:
/// ```swift
/// @Test(arguments: TransportSuite.cases)
/// func conforms(_ rule: TransportCase) async throws {
///   try await rule.run(against: MyTransports())
/// }
/// ```
public struct TransportCase: Sendable, Identifiable {
  /// The rule, as a sentence without its full stop; unique among all cases.
  public let name: String
  /// The part of the contract with this rule.
  public let contract: String

  private let body: @Sendable (TransportFixture) async throws -> Void

  /// The name.
  public var id: String { self.name }

  init(
    _ name: String, contract: String,
    body: @escaping @Sendable (TransportFixture) async throws -> Void
  ) {
    self.name = name
    self.contract = contract
    self.body = body
  }

  /// Tests transports of this factory in a new network.
  ///
  /// A rule about what the transport does not have, such as a limit or streamed appends, returns at
  /// once. `limit` is the longest wait for a message, for a response, and for the end of a call
  /// whose own timeout has passed.
  ///
  /// - Throws: ``TransportFinding`` if the transports, or the factory, break the rule.
  public func run(
    against factory: some TransportFactory, waitingAtMost limit: Duration = .seconds(10)
  ) async throws(TransportFinding) {
    do {
      let network = try await factory.makeNetwork()
      let fixture = TransportFixture(of: factory, in: network, waitingAtMost: limit)
      do {
        try await self.body(fixture)
      } catch {
        await fixture.close()
        // The finding of the case is more important than an error of this call.
        try? await factory.removeNetwork(network)
        throw error
      }
      await fixture.close()
      try await factory.removeNetwork(network)
    } catch {
      throw TransportFinding(
        caseName: self.name, contract: self.contract, deviation: ExpectationFailure(error))
    }
  }
}

extension TransportCase: CustomStringConvertible {
  /// The name.
  public var description: String { self.name }
}
