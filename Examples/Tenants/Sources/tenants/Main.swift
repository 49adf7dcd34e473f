import RaftService

/// The state of one tenant.
struct Account: SynchronousStateMachine, Codable {
  var balance: Int64 = 0

  /// Returns the new balance, or `nil` if the amount is not covered.
  mutating func apply(_ amount: Int64, in context: ApplyContext) -> Int64? {
    let (sum, overflows) = self.balance.addingReportingOverflow(amount)
    guard !overflows, sum >= 0 else { return nil }
    self.balance = sum
    return sum
  }
}

/// Takes its address, and any bookings of the form `TENANT=AMOUNT`.
@main
enum Main {
  static func main() async throws {
    let peers = ["127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"]
    let address = CommandLine.arguments.dropFirst().first ?? peers[0]
    let host = try await RaftHost(at: address, in: "data-\(address)", peers: peers) { _ in
      Account()
    } configure: {
      $0.server.allowsOperators = true
    }
    // Usually a web server runs here, and does this for each request.
    let bookings = CommandLine.arguments.dropFirst(2).map { $0.split(separator: "=") }
    guard !bookings.isEmpty else { return try await host.runUntilTerminated() }
    try await host.runUntilTerminated {
      for booking in bookings {
        guard booking.count == 2, let amount = Int64(booking[1]) else {
          throw ClusterError(.invalid, "a booking is TENANT=AMOUNT")
        }
        let tenant = String(booking[0])
        try await host.createGroup(tenant)
        let balance = try await host.group(tenant).write(amount)
        print("\(tenant): \(balance.map { "balance \($0)" } ?? "rejected")")
      }
    }
  }
}
