import RaftTesting
import Testing

@testable import RaftCluster

private enum Problem: Error, Codable, Equatable { case no }

/// Responds with its value, or throws.
private struct Echo<Value: Codable & Sendable>: ReplicatedOperation {
  let value: Value
  var fails = false

  func apply(to _: inout Empty, in _: Step<Empty>) throws(Problem) -> Value {
    if self.fails { throw .no }
    return self.value
  }
}

/// The error of a `Result` that is `Codable`.
public enum CodableProblem: Error, Codable { case no }

// swift-format-ignore: AvoidRetroactiveConformances
extension Result: @retroactive Codable where Success == Int, Failure == CodableProblem {
  /// Reads a failure from `nil`.
  public init(from decoder: any Decoder) throws {
    self = try Int?(from: decoder).map { .success($0) } ?? .failure(.no)
  }

  /// Writes a failure as `nil`.
  public func encode(to encoder: any Encoder) throws { try (try? self.get()).encode(to: encoder) }
}

private struct Draw: ReplicatedOperation {
  func apply(to _: inout Empty, in _: Step<Empty>) throws(CodableProblem) -> Int { 7 }
}

private struct Empty: ReplicatedState {
  static let operations: Operations<Empty> = [:]
}

@Suite("The results of operations")
struct ResultTests {
  @Test("They have the bytes of a Result, and are read as their values")
  func bytes() throws {
    func check<Value: Codable & Equatable & Sendable>(_ values: [Value]) throws {
      let (coder, general) = (ResultCoder(of: Echo<Value>.self), Echo<Value>.resultCoder)
      func generalBytes(of result: Result<Value, Problem>) -> [UInt8]? {
        var writer = PayloadWriter()
        return general.encode(result, &writer) ? writer.bytes : nil
      }
      for value in values {
        let result = OperationResult(response: value, coder)
        #expect(try result.bytes() == generalBytes(of: .success(value)))
        for form in [result, OperationResult(encoded: try result.bytes())] {
          #expect(try form.get(as: Echo<Value>.self) == value)
        }
      }
      let failure = OperationResult(failure: Problem.no, coder)
      #expect(try failure.bytes() == generalBytes(of: .failure(.no)))
      for form in [failure, OperationResult(encoded: try failure.bytes())] {
        #expect(throws: Problem.no) { try form.get(as: Echo<Value>.self) }
      }
    }
    try check([true, false])
    try check([Int.min, -1, 0, 23, 24, 256, 1 << 32, .max])
    try check([Int64.min, -1, 0, 24, .max])
    try check([[], [UInt8](0...255)])
    try check([nil, "", "text"] as [String?])
    try check([nil, .some(nil), 1] as [Int??])
  }

  @Test("A Result that the application has made Codable keeps its own layout")
  func ownLayout() throws {
    #expect(try OperationResult(response: 7, ResultCoder(of: Draw.self)).bytes() == [1, 7])
    #expect(try OperationResult(encoded: [1, 7]).get(as: Draw.self) == 7)
    let failure = try OperationResult(failure: CodableProblem.no, ResultCoder(of: Draw.self))
      .bytes()
    #expect(throws: CodableProblem.no) { try OperationResult(encoded: failure).get(as: Draw.self) }
  }

  @Test("One of another type is reported as such")
  func otherType() {
    let result = OperationResult(response: UInt64.max, ResultCoder(of: Echo<UInt64>.self))
    let error = #expect(throws: ClusterError.self) { try result.get(as: Echo<Int>.self) }
    #expect(error?.kind == .responseDiscarded)
    #expect(throws: ClusterError.self) { try result.get(as: Echo<Bool>.self) }
    #expect(throws: ClusterError.self) { try result.get(as: Echo<[UInt8]>.self) }
  }
}
