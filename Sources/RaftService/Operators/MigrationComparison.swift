import RaftCodec

/// The differences between the migrations that a database has run and those that a server's build
/// declares.
///
/// An operator reviews it before repairing migrations. The repair request carries `digest`, so that
/// the server applies only what the operator has seen.
package struct MigrationComparison: Hashable, Sendable, Codable {
  /// A step whose two texts differ, without the leading and trailing lines that they share.
  package struct Difference: Hashable, Sendable, Codable {
    /// The number of the step, from 1.
    package let step: Int
    /// The number of the first line that differs, from 1.
    package let line: Int
    /// The differing lines of the text that the database has run.
    package let applied: [String]
    /// The differing lines of the text that the build declares.
    package let declared: [String]
    /// Whether the end of a text is missing, because the response would be too long.
    package let isTruncated: Bool
  }

  /// A step that the database has not run, and that a repair runs.
  package struct PendingStep: Hashable, Sendable, Codable {
    /// The number of the step, from 1.
    package let step: Int
    package let lines: [String]
    /// Whether the end of the text is missing, because the response would be too long.
    package let isTruncated: Bool
  }

  /// The approximate limit for the total text in a comparison.
  private static let bytesMax: Int = 256 << 10

  /// The digest of all steps of the build.
  package let build: String
  /// The digest of the complete texts of all differing and pending steps, even if they are
  /// truncated here.
  package let digest: String
  package let differences: [Difference]
  /// The steps that a repair would run; empty if no step differs, since there is nothing to repair
  /// then.
  package let pending: [PendingStep]

  /// Creates a comparison of the steps at `indices`, which are those that differ.
  package init(applied: [String], declared: [String], at indices: [Int]) {
    self.build = Self.digest(of: declared)
    let pending: [Int] = indices.isEmpty ? [] : Array(declared.indices.dropFirst(applied.count))
    let differingTexts: [String] = indices.flatMap { ["\($0)", applied[$0], declared[$0]] }
    let pendingTexts: [String] = pending.flatMap { ["pending \($0)", declared[$0]] }
    self.digest = Self.digest(of: differingTexts + pendingTexts)
    let bytesMax: Int = Self.bytesMax / max(1, 2 * indices.count + pending.count)
    self.differences = indices.map { index in
      Difference(
        step: index + 1, applied: applied[index], declared: declared[index],
        bytesMax: bytesMax)
    }
    self.pending = pending.map { index in
      let bytes: [UInt8] = Array(declared[index].utf8)
      let lines: [String] = bytes.prefix(bytesMax).split(separator: UInt8(ascii: "\n"))
        .map { String(decoding: $0, as: UTF8.self) }
      return PendingStep(step: index + 1, lines: lines, isTruncated: bytes.count > bytesMax)
    }
  }

  /// Returns a hexadecimal hash that identifies a list of texts.
  package static func digest(of texts: [String]) -> String {
    var hash = ContentHash()
    for text in texts { hash.update(with: Array("\(text.utf8.count):\(text)".utf8)) }
    return String(hash.value, radix: 16)
  }
}

extension MigrationComparison.Difference {
  /// Keeps at most `bytesMax` of each text.
  fileprivate init(step: Int, applied: String, declared: String, bytesMax: Int) {
    let lineEnd = UInt8(ascii: "\n")
    func lines(_ bytes: [UInt8]) -> [[UInt8]] {
      bytes.split(separator: lineEnd, omittingEmptySubsequences: false).map(Array.init)
    }
    var old: ArraySlice<[UInt8]> = lines(Array(applied.utf8))[...]
    var new: ArraySlice<[UInt8]> = lines(Array(declared.utf8))[...]
    while !old.isEmpty, old.first == new.first {
      old.removeFirst()
      new.removeFirst()
    }
    while !old.isEmpty, old.last == new.last {
      old.removeLast()
      new.removeLast()
    }
    var isTruncated: Bool = false
    func shown(_ rest: ArraySlice<[UInt8]>) -> [String] {
      guard !rest.isEmpty else { return [] }
      let bytes: [UInt8] = Array(rest.joined(separator: [lineEnd]))
      if bytes.count > bytesMax { isTruncated = true }
      return lines(Array(bytes.prefix(bytesMax))).map { String(decoding: $0, as: UTF8.self) }
    }
    self.step = step
    self.line = old.startIndex + 1
    self.applied = shown(old)
    self.declared = shown(new)
    self.isTruncated = isTruncated
  }
}
