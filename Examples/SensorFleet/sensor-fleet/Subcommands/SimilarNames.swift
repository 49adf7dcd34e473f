/// Finds devices of a table whose names are probably one name in two spellings.
///
/// They stay two devices: only the table's owner can know.
struct SimilarNames {
  /// How many names are compared; a table may have any number.
  private static let namesMax = 100_000
  private static let listedMax = 5

  private var seen = NameIndex()
  /// The first name of each kind, by what is left without case, width and final punctuation.
  ///
  /// Strings are also equal if only the encoding of an accent differs.
  private var firsts: [Substring: String] = [:]
  private var pairs: [(String, String)] = []

  mutating func take(_ readings: [Reading]) {
    for reading in readings where self.seen.count < Self.namesMax {
      let count = self.seen.count
      guard self.seen.index(of: reading.device) == count else { continue }
      var key = reading.device.withPlainSigns.lowercased()[...]
      while key.last.map(".,;:".contains) == true { key.removeLast() }
      if let first = self.firsts[key] {
        self.pairs.append((first, reading.device))
      } else {
        self.firsts[key] = reading.device
      }
    }
  }

  /// Lines for a report; empty if there are no such names.
  var text: String {
    let lines = self.pairs.prefix(Self.listedMax).map { one, other in
      "warning: '\(one)' and '\(other)' are two devices"
        + (one == other ? ": their accents are encoded differently\n" : " with similar names\n")
    }
    let more = self.pairs.count - lines.count
    return lines.joined() + (more > 0 ? "  and \(more) more\n" : "")
  }
}
