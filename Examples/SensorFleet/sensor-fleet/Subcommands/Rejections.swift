import RaftCommandLine

/// The rows that cannot be stored: the first ones, and how many there are for each cause.
struct Rejections: Equatable, Sendable {
  private static let listedMax = 20
  private static let causesMax = 100

  private(set) var count = 0
  private var listed: [RowError] = []
  private var causes: [String: Int] = [:]

  mutating func add(_ errors: [RowError]) {
    self.count += errors.count
    self.listed += errors.prefix(Self.listedMax - self.listed.count)
    for error in errors {
      let cause = "\(error.field): \(error.cause)"
      if self.causes[cause] != nil || self.causes.count < Self.causesMax {
        self.causes[cause, default: 0] += 1
      }
    }
  }

  /// The rows, and then the causes if rows are missing from the list.
  var text: String {
    var text = "\(counted(self.count, "row")) rejected:\n"
    text += self.listed.map { "  \($0)\n" }.joined()
    guard self.count > self.listed.count else { return text }
    text += "  and \(self.count - self.listed.count) more; all by their causes:\n"
    for (cause, count) in self.causes.sorted(by: { ($1.value, $0.key) < ($0.value, $1.key) }) {
      text += "  \(counted(count, "row")), \(cause)\n"
    }
    return text
  }
}

extension RowError {
  /// The problem without the cell that has it, which stands in quotes before it.
  fileprivate var cause: Substring {
    guard self.problem.first == "'" else { return self.problem[...] }
    var rest = self.problem.dropFirst()
    while let quote = rest.firstIndex(of: "'") {
      rest = rest[quote...].dropFirst()
      if rest.first == " " { return rest.dropFirst() }
    }
    return self.problem[...]
  }
}
