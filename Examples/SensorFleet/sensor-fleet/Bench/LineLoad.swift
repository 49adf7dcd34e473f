import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import SensorFleetModel
import Synchronization

/// Readings that follow from their numbers alone, so any client can make any request by itself.
///
/// All devices measure at the same times, one second apart: reading 205 is the third of device 5.
struct NumberedReadings: Equatable, Sendable {
  static let devices = 100
  /// The start of an hour, where each system begins its hourly means.
  static let start: Int64 = 1_700_002_800_000
  /// No line has more bytes.
  private static let lineMax = 64

  /// How many readings there are.
  let count: Int

  /// Up to when there are readings, exclusive.
  var end: Int64 {
    Self.start + Int64((self.count + Self.devices - 1) / Self.devices) * 1000
  }

  /// How many rows the response to the query must have.
  func rows(for request: MeasuredQuery) -> Int {
    let all = (self.count - request.device + Self.devices - 1) / Self.devices
    let times = [request.times.lowerBound, request.times.upperBound].map { time in
      min(all, Int((time - Self.start) / 1000))
    }
    let readings = times[1] - times[0]
    return switch request.kind {
    case .readings: readings
    case .hourlyMeans: (readings + 3599) / 3600
    case .count: 1
    }
  }

  /// The readings with these numbers as lines, the same bytes each time.
  static func lines(_ numbers: some Collection<Int>) -> [UInt8] {
    [UInt8](unsafeUninitializedCapacity: numbers.count * Self.lineMax) { buffer, count in
      guard let start = buffer.baseAddress else { return }
      var pen = BufferWriter(pointer: start)
      for number in numbers { pen.write(reading: number) }
      count = pen.pointer - start
    }
  }

  /// Writes text into memory that has room for it; strings would cost more than the servers' work.
  private struct BufferWriter {
    var pointer: UnsafeMutablePointer<UInt8>

    /// Writes the line of a reading.
    mutating func write(reading number: Int) {
      let device = UInt64(number % NumberedReadings.devices)
      let hash = StableHash.of(0, UInt64(number))
      self.write("device-")
      self.write(device, digits: device < 10 ? 1 : 2)
      self.write(" temperature=")
      self.write(15 + hash % 20, digits: 2)
      self.write(".")
      self.write(hash >> 16 % 100, digits: 2)
      self.write(",battery=2.")
      self.write(hash >> 32 % 100, digits: 2)
      self.write(" ")
      let seconds = NumberedReadings.start / 1000 + Int64(number / NumberedReadings.devices)
      self.write(UInt64(seconds), digits: 10)
      self.write("000\n")
    }

    /// Copies text of this program.
    private mutating func write(_ text: StaticString) {
      self.pointer.update(from: text.utf8Start, count: text.utf8CodeUnitCount)
      self.pointer += text.utf8CodeUnitCount
    }

    /// Writes so many digits, with zeros before them.
    private mutating func write(_ number: UInt64, digits: Int) {
      var rest = number
      for offset in (0..<digits).reversed() {
        self.pointer[offset] = UInt8(truncatingIfNeeded: 0x30 + rest % 10)
        rest /= 10
      }
      self.pointer += digits
    }
  }
}

/// Clients that send all readings to the servers of a store, until each one is acknowledged.
struct LineLoad: Sendable {
  /// How long one request is repeated, for instance while a shard changes its owner.
  private static let timeout: Duration = .seconds(90)
  /// Longer than a server tries by itself.
  private static let attemptTimeout: Duration = .seconds(30)
  private static let pause: Duration = .milliseconds(50)

  let readings: NumberedReadings
  /// How many readings a request has.
  let batch: Int
  /// How many requests are under way.
  let clients: Int
  let http: HTTPClient
  let timeline: Timeline

  /// Stores the first reading of each device, which the load sends once more.
  ///
  /// So no system is measured while it creates series, or waits for the owners of its shards.
  func prepare(_ store: any MeasuredStore) async throws(Failure) {
    try await self.send(0..<min(NumberedReadings.devices, self.readings.count), 0, to: store)
  }

  /// Sends everything.
  func run(on store: any MeasuredStore) async throws(Failure) {
    let next = Counter()
    try await runWorkers(count: self.clients) { () async throws(Failure) in
      try await self.work(next, store)
    }
  }

  /// The number of the next request, for all clients.
  private final class Counter: Sendable {
    private let value = Atomic(0)

    /// Each number once, from 0.
    func next() -> Int { self.value.wrappingAdd(1, ordering: .relaxed).oldValue }
  }

  /// One client: sends requests until none is left.
  private func work(_ next: Counter, _ store: any MeasuredStore) async throws(Failure) {
    let count = self.readings.count
    while case let turn = next.next(), turn * self.batch < count {
      let first = turn * self.batch
      try await self.send(first..<min(first + self.batch, count), turn, to: store)
      self.timeline.show("\(store.name): \(first) of \(count) readings")
    }
  }

  /// Sends readings to one server after the other, until all are acknowledged.
  private func send(
    _ numbers: Range<Int>, _ turn: Int, to store: any MeasuredStore
  ) async throws(Failure) {
    let deadline = SteadyClock.now + Self.timeout
    var rest = Array(numbers)
    var turn = turn
    while true {
      let request = store.request(storing: NumberedReadings.lines(rest))
      let address = store.addresses[turn % store.addresses.count]
      let response = try? await self.http.send(request, to: address, within: Self.attemptTimeout)
      if let response, let missing = try store.unacknowledged(response) {
        rest = missing.filter { rest.indices.contains($0) }.map { rest[$0] }
      }
      if rest.isEmpty { return }
      if Task.isCancelled { throw Failure(.interrupted, "interrupted") }
      guard SteadyClock.now < deadline else {
        let last = response?.text.trimmed ?? "none"
        throw Failure(.failed, "\(store.name) does not store readings; last response: \(last)")
      }
      turn += 1
      try? await ContinuousClock().sleep(for: Self.pause)
    }
  }
}
