import RaftConcurrency
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

@Suite("The monitor of calls, on a clock that the test sets")
struct CallMonitorTests {
  /// A monitor with the logger of a server.
  private final class Bench: NodeClock {
    private let time = Guarded<Instant>(Instant(nanoseconds: 0))
    private let records = Guarded<[NodeLogger.Record]>([])

    var lines: [String] { self.records.withLock { $0 }.map(\.description) }

    func now() -> Instant { self.time.withLock { $0 } }
    func timestamp() -> Timestamp { Timestamp(nanoseconds: UInt64(self.now().nanoseconds)) }
    func sleep(until deadline: Instant) async {}
    func advance(by duration: Duration) { self.time.withLock { $0 = $0 + duration } }

    func makeMonitor(threshold: Duration = .seconds(1)) -> CallMonitor {
      var options = ServerOptions(address: "127.0.0.1:0")
      options.clock = self
      options.slowCallThreshold = threshold
      let logger = NodeLogger { [records] record in records.withLock { $0.append(record) } }
      return CallMonitor(options, logger: logger, throttle: LogThrottle(clock: self))
    }

    func run(_ name: CallName, for duration: Duration, at meter: CallMeter) {
      let call: CallMeter.Call = meter.begin(name)
      self.advance(by: duration)
      call.end(hasFailed: false)
    }
  }

  private let bench = Bench()
  private let order = CallName(.operation, listedAs: "order")
  private let report = CallName(.query, listedAs: "report")

  private static func meter(of group: String, at monitor: CallMonitor) -> CallMeter {
    CallMeter(monitor, node: 1, group: group, queries: [], queriesBlockWrites: false)
  }

  @Test("A call is logged from the threshold on, with its group, name and duration")
  func threshold() {
    let monitor: CallMonitor = self.bench.makeMonitor()
    let meter: CallMeter = Self.meter(of: "a\nb", at: monitor)
    self.bench.run(self.order, for: .milliseconds(999), at: meter)
    #expect(self.bench.lines == [] && monitor.problems == [])
    self.bench.run(self.order, for: .seconds(1), at: meter)
    self.bench.run(self.report, for: .milliseconds(2050), at: meter)
    #expect(
      self.bench.lines == [
        #"operation was slow duration=1.000s group="a\nb" operation=order"#,
        #"query was slow duration=2.050s group="a\nb" query=report"#,
      ])
    #expect(monitor.culprit(in: nil)?.name == self.order)
    self.bench.advance(by: .seconds(60))
    #expect(monitor.problems == [] && monitor.slowCalls.count == 2)
  }

  @Test(
    "The status rounds a duration, so that the dashboard lists the replicas in one problem",
    arguments: [(7, "7 ms"), (46, "50 ms"), (407, "400 ms"), (960, "1 s"), (12_500, "13 s")])
  func rounding(milliseconds: Int, text: String) {
    let monitor: CallMonitor = self.bench.makeMonitor(threshold: .milliseconds(1))
    self.bench.run(
      self.order, for: .milliseconds(milliseconds), at: Self.meter(of: "a", at: monitor))
    #expect(monitor.slowCalls.map(\.predicate) == ["took \(text)"])
  }

  @Test("Only a call in memory is blamed for the writes of another group")
  func culprit() {
    let monitor: CallMonitor = self.bench.makeMonitor()
    self.bench.run(self.order, for: .seconds(9), at: Self.meter(of: "database", at: monitor))
    #expect(monitor.culprit(in: "database")?.group == "database")
    #expect(monitor.culprit(in: "other") == nil)
    let meter = CallMeter(monitor, node: 1, group: "memory", queries: [], queriesBlockWrites: true)
    self.bench.run(self.order, for: .seconds(2), at: meter)
    #expect(monitor.culprit(in: "other")?.group == "memory")
  }

  @Test("A running call is logged once a minute, and is a problem until a minute after its end")
  func running() {
    let monitor: CallMonitor = self.bench.makeMonitor()
    let call: CallMeter.Call = Self.meter(of: "a", at: monitor).begin(self.order)
    for _ in 0..<70 {
      monitor.reportRunningCalls()
      self.bench.advance(by: .seconds(1))
    }
    #expect(
      self.bench.lines
        == [1, 61].map { "operation is still running duration=\($0).000s group=a operation=order" })
    let subject: String = "the operation 'order' in the group 'a'"
    #expect(monitor.problems.map(\.description) == ["\(subject) has been running for 70 s"])
    #expect(
      monitor.prometheusText.contains(
        #"raft_call_running_seconds{kind="operation",name="order"} 70.0"#))
    call.end(hasFailed: false)
    #expect(monitor.problems.map(\.description) == ["\(subject) took 70 s"])
    #expect(!monitor.prometheusText.contains("raft_call_running_seconds"))
  }

  @Test("Thousands of slow groups make few lines, displace no culprit, and are forgotten")
  func manyGroups() {
    let monitor: CallMonitor = self.bench.makeMonitor(threshold: .milliseconds(1))
    let culprit: CallMeter = Self.meter(of: "culprit", at: monitor)
    self.bench.run(self.report, for: .seconds(5), at: culprit)
    for number in 0..<3000 {
      self.bench.run(
        self.order, for: .milliseconds(2), at: Self.meter(of: "\(number)", at: monitor))
    }
    #expect(self.bench.lines.count == 1 + LogThrottle.linesMax)
    #expect(monitor.slowCalls.count == CallMonitor.slowCallsMax)
    #expect(monitor.slowCalls.first?.group == "culprit" && monitor.problems.count == 3)
    #expect(monitor.figures(of: .sinceStart, groupsMax: .max).groups.map(\.name) == ["culprit"])
    #expect(monitor.addReplica(of: "next", queriesBlockWrites: false) == 1)
    #expect(!monitor.prometheusText.contains("culprit"))
    withExtendedLifetime(culprit) {}
  }

  @Test("Calls beyond the slots are counted, and all slots become free again")
  func fullSlots() {
    let monitor: CallMonitor = self.bench.makeMonitor()
    let meter: CallMeter = Self.meter(of: "a", at: monitor)
    let calls: [CallMeter.Call] = (0..<CallSlots.count + 10).map { _ in meter.begin(self.report) }
    self.bench.advance(by: .seconds(2))
    #expect(monitor.slowCalls.count == CallSlots.count)
    for call in calls { call.end(hasFailed: true) }
    #expect(monitor.slowCalls.map(\.end) == [self.bench.now()])
    #expect(monitor.figures(of: .recent, groupsMax: 0).names[0].figures.errorCount == calls.count)
  }

  @Test("Recent figures cover 30 to 60 seconds, and the totals lose nothing")
  func periods() {
    let monitor: CallMonitor = self.bench.makeMonitor()
    let meter: CallMeter = Self.meter(of: "a", at: monitor)
    func count(_ period: CallMonitor.Period) -> Int {
      monitor.figures(of: period, groupsMax: 1).groups.first?.figures.count ?? 0
    }
    for _ in 0..<100 {
      self.bench.run(self.order, for: .zero, at: meter)
      self.bench.advance(by: .seconds(1))
    }
    #expect(
      count(.recent) == 40 && monitor.figures(of: .recent, groupsMax: 0).duration == .seconds(40))
    self.bench.advance(by: .seconds(20))
    #expect(count(.recent) == 10)
    self.bench.advance(by: .seconds(30))
    #expect(count(.recent) == 0)
    self.bench.run(self.order, for: .zero, at: meter)
    #expect(count(.recent) == 1 && count(.sinceStart) == 101)
  }

  @Test("A listed name has figures before its first call, and stays text in a label")
  func labels() {
    let monitor: CallMonitor = self.bench.makeMonitor()
    monitor.list([CallName(.query, listedAs: "a\"b\\c\n")])
    #expect(monitor.prometheusText.contains(#"raft_calls_total{kind="query",name="a\"b\\c\n"} 0"#))
  }

  @Test("The longest threshold reports nothing")
  func endlessThreshold() {
    let monitor: CallMonitor = self.bench.makeMonitor(threshold: .seconds(Int64.max))
    let call: CallMeter.Call = Self.meter(of: "a", at: monitor).begin(self.order)
    self.bench.advance(by: .seconds(1_000_000))
    monitor.reportRunningCalls()
    call.end(hasFailed: false)
    #expect(self.bench.lines == [])
  }
}
