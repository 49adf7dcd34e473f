import RaftConcurrency
import RaftFiles

/// Ends servers inside an operation, as a kill or a trap does.
///
/// All servers share this process. So the one that meets the hazard is only cut off, and runs on until the
/// run crashes it. It then gets back the files that say what it was applying, as they were at that moment.
final class Hazard: Sendable {
  /// The content of a server's files `APPLYING` and `APPLYING-GROUPS`, by their paths.
  typealias Markers = [String: [UInt8]]

  enum Kind {
    /// Each server is killed so many times, and then completes the operation.
    case kills(Int)
    case trap
  }

  private struct State {
    var counts: [Int: Int] = [:]
    /// The servers that have ended, and are not crashed yet.
    var ended: [Int: Markers] = [:]
    /// What the files had at the last start; a host clears the record of a group only when it starts that.
    var installed: Markers = [:]
  }

  /// The layout of a record, from FORMATS.md.
  private static let (recordBytes, item, owner, trapFlag) = (96, 0..<8, 8..<16, 33)
  private static let all = Guarded<[UInt64: Hazard]>([:])

  let id = UInt64.random(in: 0...UInt64.max)
  let kind: Kind
  private let servers: @Sendable () -> [(number: Int, paths: [String])]
  private let cutOff: @Sendable (Int) -> Void
  private let state = Guarded(State())

  /// The hazard exists until ``remove()``.
  ///
  /// - Parameter servers: The running servers, with the paths of their markers.
  init(
    _ kind: Kind, servers: @escaping @Sendable () -> [(number: Int, paths: [String])],
    cutOff: @escaping @Sendable (Int) -> Void
  ) {
    (self.kind, self.servers, self.cutOff) = (kind, servers, cutOff)
    Self.all.withLock { $0[self.id] = self }
  }

  func remove() { Self.all.withLock { $0[self.id] = nil } }

  /// Called by the operation, which cannot know its server.
  static func meet(_ id: UInt64) { Self.all.withLock { $0[id] }?.endCaller() }

  var hasEndedServer: Bool { self.state.withLock { !$0.counts.isEmpty } }

  /// The servers that have ended in it since the last call.
  func takeEnded() -> [Int: Markers] {
    self.state.withLock { state in
      for markers in state.ended.values { state.installed.merge(markers) { $1 } }
      return exchange(&state.ended, with: [:])
    }
  }

  /// The servers take turns on one thread, so only the caller's marker names an item.
  private func endCaller() {
    let installed = self.state.withLock { $0.installed }
    for (number, paths) in self.servers() {
      var markers: Markers = [:]
      for path in paths { markers[path] = try? SystemFileSystem().readFile(at: path) }
      let isApplying = markers.contains { path, bytes in
        Self.records(in: bytes).contains {
          Self.isSet(Self.item, in: bytes[$0])
            && installed[path]?.dropFirst($0.lowerBound).starts(with: bytes[$0]) != true
        }
      }
      guard isApplying else { continue }
      if case .trap = self.kind { markers = markers.mapValues(Self.notingTrap) }
      let ends = self.state.withLock { state in
        if case .kills(let count) = self.kind, state.counts[number, default: 0] == count {
          return false
        }
        guard state.ended[number] == nil else { return false }
        state.counts[number, default: 0] += 1
        state.ended[number] = markers
        return true
      }
      if ends { self.cutOff(number) }
    }
  }

  /// Does what the handler of the signal would.
  private static func notingTrap(in bytes: [UInt8]) -> [UInt8] {
    var bytes = bytes
    for record in Self.records(in: bytes) where Self.isSet(Self.owner, in: bytes[record]) {
      bytes[record.lowerBound + Self.trapFlag] = 1
    }
    return bytes
  }

  private static func records(in bytes: [UInt8]) -> [Range<Int>] {
    (0..<bytes.count / Self.recordBytes).map { $0 * Self.recordBytes..<($0 + 1) * Self.recordBytes }
  }

  private static func isSet(_ field: Range<Int>, in record: ArraySlice<UInt8>) -> Bool {
    record.dropFirst(field.lowerBound).prefix(field.count).contains { $0 != 0 }
  }
}
