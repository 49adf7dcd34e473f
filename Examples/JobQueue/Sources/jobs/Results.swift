import RaftFiles

/// What the jobs change: here a file for each job, in your program perhaps a database.
///
/// A worker that was suspended cannot know that another one has its job by now. So this is where
/// the fencing tokens are checked: the greatest token of each job is remembered, and smaller ones
/// are rejected. A worker may also die between its result and its report to the queue. So the first
/// result counts, and the next worker finds it.
struct Results: Sendable {
  let directory: String
  private let files = SystemFileSystem()

  /// Another worker has the job.
  struct OutdatedToken: Error {}

  init(in directory: String) throws {
    self.directory = directory
    try self.files.createDirectory(directory)
  }

  /// Shuts out all smaller tokens; returns `false` if there is a result already.
  func begin(_ job: String, token: UInt64) throws -> Bool {
    try self.add("begun", to: job, token)
  }

  /// Stores the result, a line of text; returns `false` if there is one already.
  @discardableResult
  func finish(_ job: String, token: UInt64, with result: String) throws -> Bool {
    try self.add("result \(result)", to: job, token)
  }

  /// Adds a line with the token, which is at least that of the last line.
  private func add(_ step: String, to job: String, _ token: UInt64) throws -> Bool {
    // Does not wait: if another worker is here right now, it throws, and the job comes again.
    let lock = try self.files.lock(FilePath.joining(self.directory, ".\(job).lock"))
    defer { lock.release() }
    let path = FilePath.joining(self.directory, job)
    let bytes = try self.files.status(of: path) == nil ? [] : try self.files.readFile(at: path)
    let text = String(decoding: bytes, as: UTF8.self)
    if let last = text.split(separator: "\n").last?.split(separator: " ") {
      guard let greatest = UInt64(last[0]), token >= greatest else { throw OutdatedToken() }
      if last[1] == "result" { return false }
    }
    try self.files.replaceFile(at: path, with: Array("\(text)\(token) \(step)\n".utf8))
    return true
  }
}
