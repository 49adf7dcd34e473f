/// The header of a recording: its node, and the clock of its instants.
package struct FlightHeader: Hashable, Sendable {
  /// The number of records that it has room for.
  package let capacity: Int
  /// The node's number.
  package let node: NodeID
  /// The incarnation of the node's data.
  package let incarnation: Incarnation
  /// When the node started, on its own clock.
  package let startInstant: Instant
  /// The wall-clock time of the start.
  package let startTime: Timestamp
  /// The node's cluster; `nil` if none was known.
  package internal(set) var cluster: ClusterID?

  /// What to add to an instant to get nanoseconds since 1970.
  package var clockOffset: Int64 {
    Int64(bitPattern: self.startTime.nanoseconds) &- self.startInstant.nanoseconds
  }

  init(
    capacity: Int, node: NodeID, incarnation: Incarnation, startInstant: Instant,
    startTime: Timestamp
  ) {
    self.capacity = capacity
    self.node = node
    self.incarnation = incarnation
    self.startInstant = startInstant
    self.startTime = startTime
  }

  /// Writes both copies, one after the other; the cluster is written when it is known.
  func write(to mapping: FlightMapping) {
    let words = self.words
    for copy in FlightLayout.Header.copies {
      for (index, word) in words.enumerated() { mapping.store(word, at: copy + index) }
    }
  }

  /// The header's words through the check, followed by an unknown cluster.
  var words: [UInt64] {
    var words: [UInt64] = [
      FlightLayout.magic,
      UInt64(FlightLayout.version) | UInt64(FlightLayout.recordBytes) << 32,
      UInt64(self.capacity), self.node.rawValue, self.incarnation.rawValue,
      UInt64(bitPattern: self.startInstant.nanoseconds), self.startTime.nanoseconds,
    ]
    words.append(Self.check(words, FlightLayout.headerSalt))
    return words + [0, 0, 0, 0]
  }

  static func write(_ cluster: ClusterID, to mapping: FlightMapping) {
    var words = [cluster.high, cluster.low, UInt64(cluster.generation)]
    words.append(Self.check(words, FlightLayout.clusterSalt))
    for copy in FlightLayout.Header.copies {
      for (index, word) in words.enumerated() {
        mapping.store(word, at: copy + FlightLayout.Header.cluster + index)
      }
    }
  }

  /// Reads the header from the words of its page.
  init(_ page: ArraySlice<UInt64>) throws(FlightRecordingError) {
    let copies = FlightLayout.Header.copies.reversed().map { page.dropFirst($0) }
    for copy in copies {
      if let header = Self(copy: copy) {
        self = header
        return
      }
    }
    guard let known = copies.first(where: { $0.first == FlightLayout.magic }) else {
      throw .notARecording
    }
    let version = UInt32(truncatingIfNeeded: known[known.startIndex + FlightLayout.Header.version])
    guard version == FlightLayout.version else {
      throw .unknownVersion(version, known: FlightLayout.version)
    }
    throw .corruptHeader
  }

  private init?(copy: ArraySlice<UInt64>) {
    typealias Location = FlightLayout.Header
    let words = Array(copy.prefix(Location.clusterCheck + 1))
    let version = UInt64(FlightLayout.version) | UInt64(FlightLayout.recordBytes) << 32
    guard words.count == Location.clusterCheck + 1, words[Location.magic] == FlightLayout.magic,
      words[Location.check] == Self.check(words[..<Location.check], FlightLayout.headerSalt),
      words[Location.version] == version,
      (1...UInt64(FlightLayout.capacityMax)).contains(words[Location.capacity])
    else { return nil }
    self.init(
      capacity: Int(words[Location.capacity]), node: NodeID(words[Location.node]),
      incarnation: Incarnation(words[Location.incarnation]),
      startInstant: Instant(nanoseconds: Int64(bitPattern: words[Location.startInstant])),
      startTime: Timestamp(nanoseconds: words[Location.startTime]))
    let cluster = words[Location.cluster..<Location.clusterCheck]
    if words[Location.clusterCheck] == Self.check(cluster, FlightLayout.clusterSalt) {
      self.cluster = ClusterID(
        high: words[Location.cluster], low: words[Location.cluster + 1],
        generation: UInt32(truncatingIfNeeded: words[Location.cluster + 2]))
    }
  }

  private static func check(_ words: some Sequence<UInt64>, _ salt: UInt64) -> UInt64 {
    var check = FlightLayout.Check(salt: salt)
    for word in words { check.add(word) }
    return check.sum
  }
}
