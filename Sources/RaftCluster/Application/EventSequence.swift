import Raft
import RaftCollections
import RaftConcurrency

/// The events of an application in the order of their publication, each with its position.
///
/// It has no gap and no duplicate. It reads only as fast as it is iterated, and throws a
/// ``ClusterError`` of the kind `eventsLost` if the next event is no longer kept. It ends only with an
/// error, or when its task is cancelled.
public struct EventSequence<Event: Decodable & Sendable>: AsyncSequence, Sendable {
  /// Waits for the events after a position, and returns at least one; none only if it is cancelled.
  package typealias Source = @Sendable (EventPosition) async throws(ClusterError) -> [EncodedEvent]

  /// The state of one subscriber.
  public struct AsyncIterator: AsyncIteratorProtocol {
    fileprivate let source: Source
    fileprivate let reportUnknown: (@Sendable (ClusterError) -> Void)?
    fileprivate var position: EventPosition
    fileprivate var batch: ArraySlice<EncodedEvent> = []

    /// Waits for the next event.
    ///
    /// - Throws: ``ClusterError``; of the kind `unsupported` if this build cannot decode the event.
    ///   The next call then goes on after it.
    public mutating func next() async throws(ClusterError) -> (
      event: Event, position: EventPosition
    )? {
      while true {
        if self.batch.isEmpty { self.batch = try await self.source(self.position)[...] }
        guard !Task.isCancelled, let (bytes, position) = self.batch.popFirst() else { return nil }
        self.position = position
        do { return (try Self.decode(bytes, at: position), position) } catch {
          guard let reportUnknown else { throw error }
          reportUnknown(error)
        }
      }
    }

    private static func decode(_ bytes: [UInt8], at position: EventPosition) throws(ClusterError)
      -> Event
    {
      var reader = PayloadReader(bytes)
      do { return try reader.decode(Event.self) } catch {
        throw ClusterError(.unsupported, "the event at \(position) cannot be decoded: \(error)")
      }
    }
  }

  private let first: EventPosition
  private let source: Source
  private var reportUnknown: (@Sendable (ClusterError) -> Void)?

  package init(after position: EventPosition, from source: @escaping Source) {
    (self.first, self.source) = (position, source)
  }

  /// This sequence without the events that this build cannot decode, such as new cases of an enum.
  ///
  /// - Parameter report: Gets the error for each of them.
  public func skippingUnknown(_ report: @escaping @Sendable (ClusterError) -> Void = { _ in })
    -> Self
  {
    var sequence = self
    sequence.reportUnknown = report
    return sequence
  }

  /// Starts at the position for which the sequence was created.
  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(source: self.source, reportUnknown: self.reportUnknown, position: self.first)
  }
}

extension ApplicationRunner {
  /// Returns the position of the last event, as of all writes that any server has acknowledged.
  package func eventPosition(within limit: Duration) async throws(ClusterError) -> EventPosition {
    try await self.current(within: limit).read { $0.events.last }
  }

  /// Waits until this replica has applied the actions of all writes that any server has
  /// acknowledged.
  func current(within limit: Duration) async throws(ClusterError) -> ApplicationService {
    let application = try self.requireApplication()
    let deadline = self.node.clock.deadline(in: limit)
    let last = try await self.node.read(.linearizable, retryingFor: limit) { _ in
      // Wait only for commands that requested actions. A leader of release 0.5.0 may take long to
      // confirm a timer whose command requested none.
      application.read { $0.unconfirmed.causes.last { $0.actions != [] }?.index }
    }
    while let last, case let signal = application.signal(for: .readers),
      application.read({ $0.confirmed ?? last < last })
    {
      guard !deadline.isOver, !Task.isCancelled, self.node.metrics.failure == nil else {
        throw ClusterError(.unavailable, "the leader has not logged the actions of entry \(last)")
      }
      _ = await signal.value(within: deadline.remaining, on: self.node.clock)
    }
    return application
  }

  /// Waits for the next events after a position; the result is empty only if the task is cancelled.
  package func events(after position: EventPosition) async throws(ClusterError) -> [EncodedEvent] {
    let application = try self.requireApplication()
    if let events = try await application.events(after: position) { return events }
    // Either this replica lags the one that issued the position, or no replica issued it. Catch up
    // to find out which.
    do { _ = try await self.eventPosition(within: .seconds(10)) } catch {
      guard Task.isCancelled else { throw error }
      return []
    }
    guard let events = try await application.events(after: position) else {
      throw .unknown(position)
    }
    return events
  }
}
