import RaftService

/// A large `Dictionary` with transfers, of which every second one is rejected.
///
/// The two kinds of transfer do the same work, so the difference of their rates is the cost of the undo.
struct Accounts: ReplicatedState {
  enum Rejection: Error, Codable { case unknownAccount }

  struct Open: ReplicatedOperation {
    func apply(to accounts: inout Accounts, in step: Step<Accounts>) {
      accounts.balances = Dictionary(
        uniqueKeysWithValues: (0..<Accounts.count).lazy.map { ($0, 100) })
    }
  }

  struct ThrowingTransfer: ReplicatedOperation {
    var from: Int
    var to: Int

    func apply(to accounts: inout Accounts, in step: Step<Accounts>) throws(Rejection) {
      guard accounts.transfer(from: self.from, to: self.to) else { throw .unknownAccount }
    }
  }

  struct PlainTransfer: ReplicatedOperation {
    var from: Int
    var to: Int

    func apply(to accounts: inout Accounts, in step: Step<Accounts>) -> Bool {
      accounts.transfer(from: self.from, to: self.to)
    }
  }

  static let count: Int = 1_000_000
  static let operations: Operations<Accounts> = [
    "open": Open.self, "throws": ThrowingTransfer.self, "simple": PlainTransfer.self,
  ]

  var balances: [Int: Int] = [:]

  /// Makes the transfer with this number, and throws unless it has the expected outcome.
  static func transfer(_ number: Int, throwing isThrowing: Bool, at server: RaftServer<Accounts>)
    async throws
  {
    let isValid: Bool = number.isMultiple(of: 2)
    let from: Int = number % Self.count
    let to: Int = isValid ? from * 7919 % Self.count : Self.count + from
    var isDone: Bool = true
    if isThrowing {
      do { try await server.write(ThrowingTransfer(from: from, to: to)) } catch is Rejection {
        isDone = false
      }
    } else {
      isDone = try await server.write(PlainTransfer(from: from, to: to))
    }
    guard isDone == isValid else { throw BenchFailure("transfer \(number) has the wrong outcome") }
  }

  private mutating func transfer(from: Int, to: Int) -> Bool {
    guard self.balances[to] != nil else { return false }
    self.balances[from, default: 0] -= 1
    self.balances[to, default: 0] += 1
    return true
  }
}
