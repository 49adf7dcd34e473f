import RaftService

/// The numbers that were written, and the log time of each.
struct Journal: SynchronousStateMachine, Codable {
  private(set) var numbers: [Int] = []
  private(set) var times: [Timestamp] = []

  mutating func apply(_ number: Int, in context: ApplyContext) -> Int {
    self.numbers.append(number)
    self.times.append(context.timestamp)
    return self.numbers.count
  }
}
