import Raft
import RaftCollections

/// The position of an event, after which a subscriber can resume at any server.
///
/// Store it as `Codable` or as its description. It has the event's time as well as its number, so a
/// position of another cluster, or of a history that a restore has undone, is not mistaken for one of
/// this cluster.
public struct EventPosition: Hashable, Comparable, Sendable, Codable, LosslessStringConvertible {
  /// The position before the first event.
  public static let start = EventPosition(Stamp(time: .epoch, number: 0))

  package let stamp: Stamp

  package init(_ stamp: Stamp) { self.stamp = stamp }

  /// Reads a description.
  public init?(_ description: String) {
    guard let stamp = Stamp(text: description[...]) else { return nil }
    self.stamp = stamp
  }

  /// Decodes the description.
  public init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    guard let position = Self(try container.decode(String.self)) else {
      throw DecodingError.dataCorruptedError(in: container, debugDescription: "no event position")
    }
    self = position
  }

  /// Encodes the description.
  public func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(self.description)
  }

  /// The time and the number, separated by a hyphen.
  public var description: String { self.stamp.text }

  /// Orders positions as their events were published.
  public static func < (left: Self, right: Self) -> Bool { left.stamp < right.stamp }
}

/// The newest events, numbered from 1 without gaps.
struct EventBuffer: Sendable {
  /// The memory that an event takes beside its bytes.
  private static let overhead = 64
  /// A batch ends with the event that reaches this size.
  static let batchBytesMax: Int = 1 << 18

  private(set) var events = Deque<(time: Timestamp, bytes: [UInt8])>()
  /// The position before the oldest event that is kept.
  private(set) var dropped: EventPosition
  private(set) var byteCount = 0

  init(after dropped: EventPosition = .start) { self.dropped = dropped }

  var last: EventPosition { self.position(after: self.events.count) }

  /// When the oldest event that is kept was published.
  var oldestTime: Timestamp? { self.events.first?.time }

  private func position(after count: Int) -> EventPosition {
    guard count > 0 else { return self.dropped }
    return EventPosition(
      Stamp(time: self.events[count - 1].time, number: self.dropped.stamp.number + UInt64(count)))
  }

  mutating func append(_ bytes: [UInt8], at time: Timestamp) {
    self.events.append((time, bytes))
    self.byteCount += bytes.count + Self.overhead
  }

  /// Drops the oldest events until the others take at most this much memory.
  ///
  /// - Parameter time: Later events are kept in any case.
  mutating func trim(to bytesMax: Int, through time: Timestamp? = nil) {
    while self.byteCount > bytesMax, let oldest = self.oldestTime, oldest <= time ?? oldest {
      self.dropped = self.position(after: 1)
      self.byteCount -= self.events.removeFirst().bytes.count + Self.overhead
    }
    self.events.shrink()
  }

  /// The memory of the events after a position, if all events had the same size.
  func estimatedByteCount(after position: EventPosition) -> Int {
    guard !self.events.isEmpty, position.stamp.number < self.last.stamp.number else { return 0 }
    let count = min(Int(self.last.stamp.number - position.stamp.number), self.events.count)
    return count * (self.byteCount / self.events.count)
  }

  /// The next batch of events; `nil` if this replica has not reached the position.
  func events(after position: EventPosition) throws(ClusterError) -> [EncodedEvent]? {
    guard position.stamp.number <= self.last.stamp.number else { return nil }
    guard position.stamp.number >= self.dropped.stamp.number else {
      throw ClusterError(
        .eventsLost,
        "the events after \(position) are no longer kept; the oldest one follows \(self.dropped)")
    }
    var count = Int(position.stamp.number - self.dropped.stamp.number)
    guard self.position(after: count) == position else { throw .unknown(position) }
    var (batch, bytes) = ([EncodedEvent](), 0)
    while count < self.events.count, bytes < Self.batchBytesMax {
      batch.append((self.events[count].bytes, self.position(after: count + 1)))
      bytes += self.events[count].bytes.count + Self.overhead
      count += 1
    }
    return batch
  }
}

/// An event as it is stored.
package typealias EncodedEvent = (bytes: [UInt8], position: EventPosition)

extension ClusterError {
  static func unknown(_ position: EventPosition) -> ClusterError {
    ClusterError(
      .eventsLost,
      "no event has the position \(position): it is of another cluster, or was undone by a restore")
  }
}
