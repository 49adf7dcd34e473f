/// Notices that values of one name and device come from several series, of which one would replace
/// the other.
struct SeriesTags: Sendable {
  /// The texts of the first row of each series, by its device and name.
  private var known: [String: [String]] = [:]

  /// Compares a row with the first one of its series.
  ///
  /// - Throws: ``FieldError`` if they differ in a column that tells series apart.
  mutating func check(
    _ cells: [String], _ head: TableHead, device: String, name: String
  ) throws(FieldError) {
    guard !head.tags.isEmpty else { return }
    let tags = head.tags.map { cells[$0].withPlainSpaces }
    let key = "\(device)\n\(name)"
    guard let first = self.known[key] else {
      self.known[key] = tags
      return
    }
    for (index, (old, new)) in zip(head.tags, zip(first, tags)) where old != new {
      throw FieldError(
        head.cells[index],
        "\(name) of \(device) has '\(old)' and '\(new)', which may be two series; the option skip "
          + "makes one of them, and device-column can tell them apart")
    }
  }
}
