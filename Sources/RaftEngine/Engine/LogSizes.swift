/// How many bytes of applied entries lie between positions of the log, in steps of about 4 MiB.
struct LogSizes: Hashable {
  private struct Mark: Hashable {
    let index: LogIndex
    let total: Int
  }

  private static let step = 4 << 20
  private var marks: [Mark] = []
  private var total = 0
  private var nextMark = Self.step

  /// Counts the entries that were applied through this index.
  @inline(__always)
  mutating func add(_ byteCount: Int, through index: LogIndex) {
    self.total &+= byteCount
    guard self.total >= self.nextMark else { return }
    self.marks.append(Mark(index: index, total: self.total))
    self.nextMark = self.total + Self.step
  }

  /// The last sampled index at least this many bytes before `end`; drops the earlier samples.
  mutating func index(_ byteCount: Int, before end: LogIndex) -> LogIndex? {
    guard let total = self.marks.last(where: { $0.index <= end })?.total,
      let index = self.marks.lastIndex(where: { total - $0.total >= byteCount })
    else { return nil }
    self.marks.removeFirst(index)
    return self.marks[0].index
  }
}
