import Raft

/// What a journal keeps of an entry.
///
/// It includes the time and the version that the entry was applied with, so a replay that passes
/// others gives another line.
struct Line: Codable, Sendable, Equatable {
  var name: String
  /// The entry's details, or the outcome that a completion has seen; otherwise empty.
  var remark: String
  /// The cluster's time, in nanoseconds since 1970.
  var time: Int64
  var version: Int

  init(of entry: Entry, outcome: String? = nil, in context: ApplyContext) {
    self.name = entry.name
    self.remark = outcome ?? ""
    if case .note(let details?) = entry.purpose { self.remark = details.description }
    self.time = Int64(context.timestamp.nanoseconds)
    #if BEFORE_0_3
    self.version = 1
    #else
    self.version = context.version
    #endif
  }
}
