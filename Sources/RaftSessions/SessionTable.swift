public import Raft
public import RaftCollections

/// The open sessions and the responses that their clients may still ask for.
///
/// Whether it lets a command through depends on the log alone, so it is the same on every server.
/// Other modules may inline what each command needs: generic code costs several times as much.
@usableFromInline
struct SessionTable<Response: Codable & Sendable>: Sendable {
  /// A response that was given.
  @usableFromInline
  struct StoredResponse: Sendable {
    @usableFromInline let serial: UInt64
    @usableFromInline let fingerprint: UInt64
    /// `nil` if it was discarded.
    @usableFromInline let response: Response?
    /// The size of a large response, otherwise 0.
    @usableFromInline let bytes: Int

    @inlinable
    init(serial: UInt64, fingerprint: UInt64, response: Response?, bytes: Int) {
      self.serial = serial
      self.fingerprint = fingerprint
      self.response = response
      self.bytes = bytes
    }

    @inlinable var judgement: Judgement {
      self.response.map { .response($0) } ?? .reject(.responseDiscarded)
    }
  }

  /// The sums over all stored responses.
  @usableFromInline
  struct Usage: Sendable {
    @usableFromInline var responses = 0
    @usableFromInline var large = 0
    @usableFromInline var bytes = 0

    @inlinable
    mutating func count(_ response: StoredResponse, times: Int) {
      self.responses += times
      self.large += times * response.bytes.signum()
      self.bytes += times * response.bytes
    }
  }

  @usableFromInline
  struct Session: Sendable {
    @usableFromInline let lifetime: UInt64
    @usableFromInline var lastUse: Timestamp
    /// The client waits for no command before this one.
    @usableFromInline var settled: UInt64 = 0
    @usableFromInline var responses: [StoredResponse] = []

    init(lifetime: UInt64, lastUse: Timestamp, settled: UInt64 = 0) {
      self.lifetime = lifetime
      self.lastUse = lastUse
      self.settled = settled
    }

    @inlinable
    func isExpired(at now: Timestamp) -> Bool {
      now.nanoseconds - min(now.nanoseconds, self.lastUse.nanoseconds) > self.lifetime
    }
  }

  /// What is to be done with a command.
  @usableFromInline
  enum Judgement {
    case apply
    case response(Response)
    case reject(SessionRefusal)
    /// Its number was applied with other bytes.
    case compare(StoredResponse)
  }

  /// The greatest number of open sessions.
  static var sessionsMax: Int { 1_000_000 }
  /// How many commands of a session may be under way.
  @inlinable static var window: UInt64 { 64 }
  /// With so many more responses than sessions, each session may have only one command under way.
  @inlinable static var extraResponsesMax: Int { 1 << 17 }
  /// How many sessions are looked at when another one is opened.
  private static var looks: Int { 64 }

  /// The sessions by parts of their numbers: a change copies one part while a snapshot has all.
  @usableFromInline var parts: [[UInt64: Session]] = Array(repeating: [:], count: 1024)
  /// All sessions in the order in which they are looked at.
  ///
  /// A session leaves the table only when it is looked at. So every server has the same ones, also
  /// after a snapshot was restored.
  @usableFromInline var order = Deque<UInt64>()
  /// How many sessions there are, with ended ones that are not removed yet.
  @inlinable var count: Int { self.order.count }
  @usableFromInline var usage = Usage()
  /// The large responses, the oldest first; some may be gone.
  var large: ArraySlice<(session: UInt64, serial: UInt64)> = []
  /// Whether all members know the limits on responses, and read snapshots with discarded responses.
  @usableFromInline var isLimited = false
  @usableFromInline let measure = ByteCounter.measure(Response.self, upTo: Self.bytesMax + 1)

  @inlinable
  static func part(of id: UInt64) -> Int { Int(truncatingIfNeeded: id) & 1023 }

  // MARK: Commands

  @usableFromInline
  mutating func open(
    at index: LogIndex, _ lifetime: Duration, now: Timestamp
  ) -> SessionRefusal? {
    self.look(now)
    for _ in 0..<Self.looks where self.count >= Self.sessionsMax { self.look(now) }
    guard self.count < Self.sessionsMax else { return .tooManySessions }
    let id = index.rawValue
    self.add(
      id, Session(lifetime: UInt64(clamping: lifetime.nanoseconds), lastUse: now))
    return nil
  }

  /// Lets a session expire at once.
  @usableFromInline
  mutating func close(_ id: SessionID, now: Timestamp) {
    let part = Self.part(of: id.rawValue)
    if self.parts[part][id.rawValue] != nil {
      self.replace(id.rawValue, by: Session(lifetime: 0, lastUse: .epoch))
    }
    self.look(now)
  }

  /// Decides about a command, and forgets what the client does not wait for.
  @inlinable
  mutating func judge<Command>(
    _ position: SessionCommand<Command>.Place, now: Timestamp
  ) -> Judgement {
    self.look(now)
    let id = position.session.rawValue
    let part = Self.part(of: id)
    guard let found = self.parts[part].index(forKey: id),
      !self.parts[part].values[found].isExpired(at: now)
    else { return .reject(.unknownSession) }
    guard !position.isLookup else {
      let session = self.parts[part].values[found]
      return session.responses.first { $0.serial == position.serial }?.judgement
        ?? .reject(position.serial < session.settled ? .alreadySettled : .unknownSerial)
    }
    let isCrowded = self.isLimited && self.usage.responses - self.count >= Self.extraResponsesMax
    return Self.judge(
      position, in: &self.parts[part].values[found], window: isCrowded ? 1 : Self.window,
      &self.usage,
      now: now)
  }

  @inlinable
  static func judge<Command>(
    _ position: SessionCommand<Command>.Place, in session: inout Session, window: UInt64,
    _ usage: inout Usage, now: Timestamp
  ) -> Judgement {
    session.lastUse = now
    if position.settled > session.settled {
      session.settled = position.settled
      session.responses.removeAll {
        let isSettled = $0.serial < position.settled
        if isSettled { usage.count($0, times: -1) }
        return isSettled
      }
      session.responses.releaseSpareCapacity()
    }
    guard position.serial >= session.settled else { return .reject(.alreadySettled) }
    guard let earlier = session.responses.first(where: { $0.serial == position.serial }) else {
      return position.serial - session.settled < window ? .apply : .reject(.tooFarAhead)
    }
    return earlier.fingerprint == position.fingerprint ? earlier.judgement : .compare(earlier)
  }

  /// Keeps the response to a command that was applied; `nil` if it is lost.
  @inlinable
  mutating func keep<Command>(_ response: Response?, at position: SessionCommand<Command>.Place) {
    let id = position.session.rawValue
    let reply = self.respond(position.serial, fingerprint: position.fingerprint, response)
    self.parts[Self.part(of: id)][id]?.responses.append(reply)
    self.note(reply, of: id)
  }

  @inlinable
  func respond(_ serial: UInt64, fingerprint: UInt64, _ response: Response?) -> StoredResponse {
    let bytes = response.map(self.measure) ?? 0
    return StoredResponse(
      serial: serial, fingerprint: fingerprint, response: response,
      bytes: bytes > Self.smallBytesMax ? bytes : 0)
  }

  /// Counts a response that was added to a session.
  @inlinable
  mutating func note(_ response: StoredResponse, of id: UInt64) {
    self.usage.count(response, times: 1)
    if response.bytes > 0 { self.noteLarge(response.serial, of: id) }
  }

  // MARK: Ends

  @usableFromInline
  mutating func replace(_ id: UInt64, by session: Session?) {
    let part = Self.part(of: id)
    for response in self.parts[part][id]?.responses ?? [] { self.usage.count(response, times: -1) }
    self.parts[part][id] = session
  }

  mutating func add(_ id: UInt64, _ session: Session) {
    self.parts[Self.part(of: id)][id] = session
    self.order.append(id)
  }

  /// Looks at the next session, and removes it if it has expired: a command never pays for a
  /// million of them.
  @inlinable
  mutating func look(_ now: Timestamp) {
    guard let id = self.order.popFirst() else { return }
    let part = Self.part(of: id)
    if self.parts[part][id]?.isExpired(at: now) == false {
      self.order.append(id)
    } else {
      self.replace(id, by: nil)
    }
  }
}

extension Array {
  /// Frees the memory of an array that was much longer.
  @inlinable
  package mutating func releaseSpareCapacity() {
    if self.capacity > 4 * self.count + 4 { self = self.map { $0 } }
  }
}
