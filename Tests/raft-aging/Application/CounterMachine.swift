import RaftService

/// An application whose whole state is one number: how many requests it has applied.
///
/// Its state is bounded however much it does, so any growth of the process is the library's. The
/// protocol lets each activity be written once for a machine in memory and one on SQLite.
protocol CounterMachine: StateMachine, RaftApplication where Event == Int, Effect == Delivery {
  /// The activities that only this kind of machine has.
  static func ownActivities(on deployment: some Deployment<Self>) -> [Activity]

  /// The size of a server's disk; `nil` for no limit.
  static var diskCapacity: Int? { get }

  static func make(in directory: String) -> Self
  static func command(_ request: Request) -> Command

  /// The count that a response reports; it throws the ``Rejection`` of a rejected request.
  static func count(in response: Response) throws -> Int
  static func count(at server: RaftServer<Self>, _ consistency: ReadConsistency) async throws -> Int
  static func count(by client: RaftClient<Self>) async throws -> Int
  static func counts(at server: RaftServer<Self>) -> ObservedValues<Int>
}

extension RaftServer where Machine: CounterMachine {
  /// Writes the request, and returns the count after it.
  @discardableResult
  func send(_ request: Request, key: String? = nil) async throws -> Int {
    try Machine.count(in: try await self.write(Machine.command(request), key: key))
  }

  /// The count with all acknowledged writes.
  var count: Int {
    get async throws { try await Machine.count(at: self, .linearizable) }
  }

  /// Handles effects until the server stops.
  func deliver() async throws {
    try await self.performEffects { (delivery: Delivery, _: String, attempt: Int) in
      if delivery == .failsOnce, attempt == 1 { throw Rejection() }
    }
  }
}
