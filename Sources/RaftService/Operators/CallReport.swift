import Raft

/// A profile of the time that a server or host spends on operations and queries.
///
/// It has their names, but never their arguments. Each call is counted at only one server, so the
/// figures of all servers can be added up: a query counts where it runs, and an operation at the
/// leader. A slow call is listed by every server on which it was slow.
public struct CallReport: Hashable, Sendable, Codable {
  /// The time that the figures cover.
  public enum Period: String, Hashable, Sendable, Codable {
    /// The last 30 to 60 seconds.
    case recent
    /// The time since the server started; for a group, since its replica started.
    case sinceStart
  }

  /// An operation, a query, or the attempts of one kind of side effect.
  public struct Call: Hashable, Sendable, Codable {
    /// `operation`, `query` or `effect`.
    public let kind: String
    /// Its name in the application's `operations`; otherwise a word in parentheses, such as
    /// `(closure)`.
    ///
    /// An effect has the name of its case, or else that of its type.
    public let name: String
  }

  /// The number and the time of calls that have ended.
  public struct Figures: Hashable, Sendable, Codable {
    /// How many calls have ended.
    public package(set) var count: Int
    /// How many of them have thrown or failed.
    public package(set) var errorCount: Int
    /// How many of them took at least ``ServerOptions/slowCallThreshold``.
    public package(set) var slowCount: Int
    /// How long they ran in total; waiting for a thread, a leader or a commit does not count.
    public package(set) var seconds: Double
    /// How long the longest one ran.
    public package(set) var secondsMax: Double
    /// The call that ran longest, or `nil` if there was none.
    public package(set) var longest: Call?
  }

  /// The figures of an operation or query, in all groups.
  public struct CallRow: Hashable, Sendable, Codable {
    /// The operation or query.
    public let call: Call
    /// Its figures.
    public let figures: Figures
  }

  /// The figures of all operations and queries of a group.
  public struct GroupRow: Hashable, Sendable, Codable {
    /// The name of the group.
    public let group: String
    /// Its figures.
    public let figures: Figures
  }

  /// A call that has taken at least ``ServerOptions/slowCallThreshold``.
  public struct SlowCall: Hashable, Sendable, Codable {
    /// The operation or query.
    public let call: Call
    /// Its group; `nil` on a server without groups.
    public let group: String?
    /// How long it ran, or has run so far.
    public let seconds: Double
    /// How many seconds ago it ended; `nil` while it runs.
    public let age: Double?
  }

  /// How many seconds the figures cover.
  public let seconds: Double
  /// All listed operations and queries, and any others that were called, sorted by descending total
  /// time.
  public let calls: [CallRow]
  /// The groups that took the most time, in descending order; empty on a server without groups.
  public let groups: [GroupRow]
  /// The slow calls that are running, and the latest one for each of up to 100 pairs of name and
  /// group.
  ///
  /// The period does not affect this list.
  public let slowCalls: [SlowCall]
}

extension CallReport {
  /// The body of an operator's request.
  struct Request: Hashable, Codable {
    let period: Period
    let groupCountMax: Int
  }

  /// The maximum number of groups in the response to an operator.
  package static var groupCountMax: Int { 10_000 }

  fileprivate init(of monitor: CallMonitor, _ period: Period, groupCountMax: Int, at now: Instant) {
    let figures: CallMonitor.Figures = monitor.figures(
      of: period == .recent ? .recent : .sinceStart, groupsMax: max(groupCountMax, 0))
    self.seconds = figures.duration / .seconds(1)
    self.calls = figures.names.map { CallRow(call: Call($0.name), figures: Figures($0.figures)) }
    self.groups = figures.groups.map { GroupRow(group: $0.name, figures: Figures($0.figures)) }
    self.slowCalls = monitor.slowCalls.map { slow in
      SlowCall(
        call: Call(slow.name), group: slow.group, seconds: slow.duration / .seconds(1),
        age: slow.end.map { max((now - $0) / .seconds(1), 0) })
    }
  }
}

extension CallReport.Call {
  fileprivate init(_ name: CallName) { self.init(kind: name.kind.rawValue, name: name.text) }
}

extension CallReport.Figures {
  fileprivate init(_ figures: CallFigures) {
    self.init(
      count: figures.count, errorCount: figures.errorCount, slowCount: figures.slowCount,
      seconds: Double(figures.nanoseconds) / 1e9,
      secondsMax: Double(max(figures.nanosecondsMax, 0)) / 1e9,
      longest: figures.count > 0 ? CallReport.Call(figures.longest) : nil)
  }
}

extension RaftServer {
  /// Returns a report of which operations and queries take this server's time.
  ///
  /// It never waits, not even for a call that is stuck.
  ///
  /// The replica of a group returns the report of its host.
  ///
  /// - Parameters:
  ///   - period: The time that the figures cover.
  ///   - groupCountMax: How many of the busiest groups of a host are listed.
  public func callReport(of period: CallReport.Period = .recent, groupCountMax: Int = 20)
    -> CallReport
  {
    CallReport(
      of: self.shared.calls, period, groupCountMax: groupCountMax, at: self.node.clock.now())
  }
}

extension RaftHost {
  /// Returns a report of which operations, queries and groups take this host's time.
  ///
  /// It never waits, and wakes no group.
  ///
  /// - Parameters:
  ///   - period: The time that the figures cover.
  ///   - groupCountMax: How many of the busiest groups are listed.
  public func callReport(of period: CallReport.Period = .recent, groupCountMax: Int = 20)
    -> CallReport
  {
    self.registry.callReport(of: period, groupCountMax: groupCountMax)
  }
}
