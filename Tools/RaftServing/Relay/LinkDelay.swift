package import RaftCommandLine

/// The distance between two servers, in milliseconds; each direction has half of it.
package struct LinkDelay: Equatable, Sendable, CustomStringConvertible {
  /// The round trips that the programs accept.
  package static let roundTrips = 1...2000
  /// No distance.
  package static let zero = LinkDelay(roundTrip: 0)
  /// The option that goes with `--round-trip`.
  package static let jitterOption = Help.Option(
    "jitter", "MS", "Lengthen each round trip by a random time up to this. Default: 0.")

  /// The shortest round trip.
  package let roundTrip: Int
  /// The most by which a round trip is longer.
  package let jitter: Int

  /// Creates a delay.
  package init(roundTrip: Int, jitter: Int = 0) {
    (self.roundTrip, self.jitter) = (roundTrip, jitter)
  }

  /// The value of ``jitterOption``.
  package static func jitter(in arguments: Arguments) throws(UsageError) -> Int {
    guard let jitter = try arguments.number("jitter", in: 0...1000) else { return 0 }
    guard arguments.has("round-trip") else { throw arguments.error("--jitter needs --round-trip") }
    return jitter
  }

  /// The range of round trips, in words.
  package var description: String {
    "round trips of \(self.roundTrip)"
      + (self.jitter > 0 ? " to \(self.roundTrip + self.jitter) ms" : " ms")
  }

  /// How long bytes take in one direction, in nanoseconds.
  var oneWay: ClosedRange<UInt64> {
    UInt64(self.roundTrip) * 500_000...UInt64(self.roundTrip + self.jitter) * 500_000
  }

  /// How many bytes one direction of a connection holds before the sender has to wait: enough for
  /// 400 MB/s, up to 64 MiB.
  var capacity: Int {
    min((self.roundTrip + self.jitter) * 200_000 + (256 << 10), 64 << 20)
  }
}
