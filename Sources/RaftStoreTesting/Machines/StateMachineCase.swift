/// One rule for state machines, with the test for it.
///
/// Made by a ``StateMachineSuite``; needs no test framework.
public struct StateMachineCase: Sendable, Identifiable {
  /// The rule, as a sentence without its full stop; unique within its suite.
  public let name: String
  /// The part of the contract with this rule.
  public let contract: String

  private let body: @Sendable () async throws -> Void

  /// The name.
  public var id: String { self.name }

  init(
    _ name: String, contract: String, body: @escaping @Sendable () async throws -> Void
  ) {
    self.name = name
    self.contract = contract
    self.body = body
  }

  /// The same case, with the version in its name.
  func from(version: Int) -> Self {
    Self("\(self.name), from version \(version)", contract: self.contract, body: self.body)
  }

  /// Tests machines of the suite.
  ///
  /// - Throws: ``StoreFinding`` if they break the rule.
  public func run() async throws(StoreFinding) {
    do {
      try await self.body()
    } catch {
      throw StoreFinding(
        caseName: self.name, contract: self.contract, deviation: ExpectationFailure(error))
    }
  }
}

extension StateMachineCase: CustomStringConvertible {
  /// The name.
  public var description: String { self.name }
}
