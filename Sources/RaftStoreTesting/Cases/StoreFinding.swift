/// The error if a store or a state machine breaks its contract.
public struct StoreFinding: Error, Hashable, Sendable {
  /// The name of the case.
  public let caseName: String
  /// The part of the contract.
  public let contract: String
  /// What was expected.
  public let expected: String
  /// What was found instead.
  public let found: String

  init(caseName: String, contract: String, deviation: ExpectationFailure) {
    self.caseName = caseName
    self.contract = contract
    self.expected = deviation.expected
    self.found = deviation.found
  }
}

extension StoreFinding: CustomStringConvertible {
  /// The whole finding, in four lines.
  public var description: String {
    """
    \(self.caseName): violated
      contract: \(self.contract)
      expected: \(self.expected)
      found:    \(self.found)
    """
  }
}
