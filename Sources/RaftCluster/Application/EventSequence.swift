import Raft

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
    fileprivate var position: EventPosition
    fileprivate var batch: ArraySlice<EncodedEvent> = []

    /// Waits for the next event.
    ///
    /// - Throws: ``ClusterError``; of the kind `unsupported` if this build cannot decode the event.
    public mutating func next() async throws(ClusterError) -> (
      event: Event, position: EventPosition
    )? {
      if self.batch.isEmpty { self.batch = try await self.source(self.position)[...] }
      guard !Task.isCancelled, let (bytes, position) = self.batch.first else { return nil }
      let event = try Self.decode(bytes, at: position)
      (self.batch, self.position) = (self.batch.dropFirst(), position)
      return (event, position)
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

  package init(after position: EventPosition, from source: @escaping Source) {
    (self.first, self.source) = (position, source)
  }

  /// Starts at the position for which the sequence was created.
  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(source: self.source, position: self.first)
  }
}

extension ApplicationRunner {
  /// The position of the last event of all writes that any server has acknowledged.
  package func eventPosition(within limit: Duration) async throws(ClusterError) -> EventPosition {
    let application = try self.requireApplication()
    return try await self.node.read(.linearizable, retryingFor: limit) { _ in
      application.read { $0.events.last }
    }
  }

  /// Waits for the events after a position, and returns at least one; none only if it is cancelled.
  package func events(after position: EventPosition) async throws(ClusterError) -> [EncodedEvent] {
    let application = try self.requireApplication()
    if let events = try await application.events(after: position) { return events }
    // This replica is behind the one that gave out the position, or none has given it out.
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
