import Raft

// Encodes and decodes actions and application entries; FORMATS.md describes the layouts.

/// The error for bytes that this release cannot decode.
let unknownForm = ClusterError(
  .unsupported, "timers, events or effects have an unknown form")

/// The first byte of an encoded action; the raw values are stored, and must not change.
private enum ActionTag: UInt8 {
  case schedule = 1
  case cancel, publish, perform, recur, request, cancelEffect
  case keptRequest, cancelKeepingCompletion, completing
}

/// The first byte of an encoded ``ApplicationEntry``; the raw values are stored, and must not
/// change.
private enum EntryTag: UInt8 {
  case confirmation = 1
  case attempt, interruption, removal, retry, part, lastPart, failure, success, unattempted
  case pause, resume
}

/// Flags for the optional parts of an encoded ``Cause``; without `actions`, their hash follows.
private struct CauseParts: OptionSet {
  static let timer = Self(rawValue: 1)
  static let actions = Self(rawValue: 2)

  let rawValue: UInt8
}

extension PayloadWriter {
  mutating func write(_ stamp: Stamp) {
    self.write(stamp.time.nanoseconds)
    self.write(stamp.number)
  }

  mutating func write(optional text: String?) {
    self.write(UInt8(text == nil ? 0 : 1))
    if let text { self.write(text) }
  }

  mutating func write(flag: Bool) { self.write(UInt8(flag ? 1 : 0)) }

  mutating func write(_ options: EffectOptions) {
    for text in [options.name, options.queue] { self.write(optional: text) }
    for count in [options.concurrency, options.capacity, options.attemptsMax] { self.write(count) }
    for pause in [options.pause, options.pauseMax] { self.write(pause) }
    self.write(flag: options.completion != nil)
    if let completion = options.completion { self.write(counted: completion) }
  }

  /// Writes the bytes, preceded by their count as a `UInt32`.
  mutating func write(counted bytes: [UInt8]) {
    self.write(UInt32(bytes.count))
    self.write(bytes)
  }
}

extension PayloadReader {
  mutating func readStamp() throws -> Stamp {
    try Stamp(time: self.readTime(), number: self.read())
  }

  mutating func readFlag() throws -> Bool {
    guard case let byte = try self.read(UInt8.self), byte <= 1 else { throw unknownForm }
    return byte == 1
  }

  mutating func readOptionalText() throws -> String? {
    try self.readFlag() ? self.read(String.self) : nil
  }

  /// Reads nanoseconds, and throws unless they are between a millisecond and a hundred years.
  mutating func readInterval() throws -> UInt64 {
    guard let interval = Duration.nanoseconds(try self.read(UInt64.self)).asInterval else {
      throw unknownForm
    }
    return interval
  }

  mutating func readOptions() throws -> EffectOptions {
    var options = EffectOptions()
    options.name = try self.readOptionalText()
    options.queue = try self.readOptionalText()
    options.concurrency = try self.read()
    options.capacity = try self.read()
    options.attemptsMax = try self.read()
    options.pause = try self.readInterval()
    options.pauseMax = try self.readInterval()
    options.completion = try self.readFlag() ? self.readCounted() : nil
    guard options.concurrency > 0 else { throw unknownForm }
    return options
  }

  mutating func readTime() throws -> Timestamp {
    Timestamp(nanoseconds: try self.read())
  }

  /// Reads bytes that are preceded by their count as a `UInt32`.
  mutating func readCounted() throws -> [UInt8] {
    try self.read(count: Int(self.read(UInt32.self)))
  }
}

extension [Action] {
  /// Decodes the actions of one command.
  package init(decoding bytes: [UInt8]) throws {
    self = []
    var reader = PayloadReader(bytes)
    while !reader.isAtEnd {
      switch ActionTag(rawValue: try reader.read()) {
      case .schedule:
        try self.append(
          .schedule(reader.readCounted(), at: reader.readTime(), id: reader.readOptionalText()))
      case .cancel: try self.append(.cancel(id: reader.read()))
      case .publish: try self.append(.publish(reader.readCounted()))
      case .perform: try self.append(.perform(reader.readCounted()))
      case .recur:
        try self.append(
          .recur(
            reader.readCounted(), first: reader.readTime(), interval: reader.readInterval(),
            inPhase: reader.readFlag(), id: reader.read()))
      case .request: try self.append(.request(reader.readCounted(), reader.readOptions()))
      case .cancelEffect: try self.append(.cancelEffect(name: reader.read()))
      case .keptRequest:
        let bytes: [UInt8] = try reader.readCounted()
        var options: EffectOptions = try reader.readOptions()
        options.keepsGivenUp = true
        self.append(.request(bytes, options))
      case .cancelKeepingCompletion: try self.append(.cancelKeepingCompletion(name: reader.read()))
      case .completing: try self.append(.completing(effectOf: reader.readTime()))
      case nil: throw unknownForm
      }
    }
  }

  /// The encoding of the actions, which `init(decoding:)` reads.
  package var bytes: [UInt8] {
    var writer = PayloadWriter()
    for action in self {
      switch action {
      case .schedule(let command, let time, let id):
        writer.write(ActionTag.schedule.rawValue)
        writer.write(counted: command)
        writer.write(time.nanoseconds)
        writer.write(optional: id)
      case .cancel(let id):
        writer.write(ActionTag.cancel.rawValue)
        writer.write(id)
      case .publish(let bytes):
        writer.write(ActionTag.publish.rawValue)
        writer.write(counted: bytes)
      case .perform(let bytes):
        writer.write(ActionTag.perform.rawValue)
        writer.write(counted: bytes)
      case .recur(let command, let first, let interval, let inPhase, let id):
        writer.write(ActionTag.recur.rawValue)
        writer.write(counted: command)
        writer.write(first.nanoseconds)
        writer.write(interval)
        writer.write(flag: inPhase)
        writer.write(id)
      case .request(let bytes, let options):
        writer.write((options.keepsGivenUp ? ActionTag.keptRequest : .request).rawValue)
        writer.write(counted: bytes)
        writer.write(options)
      case .cancelEffect(let name):
        writer.write(ActionTag.cancelEffect.rawValue)
        writer.write(name)
      case .cancelKeepingCompletion(let name):
        writer.write(ActionTag.cancelKeepingCompletion.rawValue)
        writer.write(name)
      case .completing(let time):
        writer.write(ActionTag.completing.rawValue)
        writer.write(time.nanoseconds)
      }
    }
    return writer.bytes
  }
}

extension PayloadWriter {
  mutating func write(_ cause: Cause) {
    self.write(cause.index.rawValue)
    self.write(cause.time.nanoseconds)
    let parts: CauseParts = [
      cause.timer == nil ? [] : .timer, cause.actions == nil ? [] : .actions,
    ]
    self.write(parts.rawValue)
    if let timer = cause.timer { self.write(timer) }
    if let actions = cause.actions {
      self.write(counted: actions.bytes)
    } else {
      self.write(cause.hash)
    }
  }

  mutating func write(_ confirmation: Confirmation) {
    self.write(confirmation.after.rawValue)
    self.write(confirmation.through.rawValue)
    self.write(confirmation.lastNumber)
    for cause in confirmation.causes { self.write(cause) }
  }

  mutating func write(_ entry: ApplicationEntry) {
    switch entry {
    case .confirmation(let confirmation):
      self.write(EntryTag.confirmation.rawValue)
      self.write(confirmation)
    case .part(let part):
      self.write((part.isLast ? EntryTag.lastPart : .part).rawValue)
      self.write(part.offset)
      self.write(counted: part.bytes)
    case .attempt(let stamp): self.write(.attempt, stamp)
    case .interruption(let stamp): self.write(.interruption, stamp)
    case .removal(let stamp): self.write(.removal, stamp)
    case .retry(let stamp): self.write(.retry, stamp)
    case .failure(let stamp, let reason, let verdict):
      self.write(.failure, stamp)
      self.write(reason)
      self.write(verdict.attempt)
      self.write(verdict.pause)
      self.write(flag: verdict.givesUp)
    case .success(let stamp, let value):
      self.write(.success, stamp)
      self.write(counted: value)
    case .unattempted(let stamp): self.write(.unattempted, stamp)
    case .pause(let queue):
      self.write(EntryTag.pause.rawValue)
      self.write(optional: queue)
    case .resume(let queue):
      self.write(EntryTag.resume.rawValue)
      self.write(optional: queue)
    }
  }

  private mutating func write(_ tag: EntryTag, _ stamp: Stamp) {
    self.write(tag.rawValue)
    self.write(stamp)
  }
}

extension PayloadReader {
  mutating func readIndex() throws -> LogIndex { LogIndex(try self.read(UInt64.self)) }

  mutating func readCause() throws -> Cause {
    var cause = try Cause(index: self.readIndex(), time: self.readTime(), actions: nil)
    let parts = CauseParts(rawValue: try self.read())
    guard parts.isSubset(of: [.timer, .actions]) else { throw unknownForm }
    if parts.contains(.timer) { cause.timer = try self.readStamp() }
    if parts.contains(.actions) {
      cause.actions = try [Action](decoding: self.readCounted())
    } else {
      cause.hash = try self.read()
    }
    return cause
  }

  /// Reads a confirmation, which extends to the end of the bytes.
  mutating func readConfirmation() throws -> Confirmation {
    let after = try self.readIndex()
    let through = try self.readIndex()
    let last = try self.read(UInt64.self)
    var causes: [Cause] = []
    while !self.isAtEnd { try causes.append(self.readCause()) }
    return Confirmation(after: after, through: through, lastNumber: last, causes: causes)
  }

  mutating func readApplicationEntry() throws -> ApplicationEntry {
    guard let tag = EntryTag(rawValue: try self.read()) else { throw unknownForm }
    switch tag {
    case .confirmation: return .confirmation(try self.readConfirmation())
    case .attempt: return .attempt(try self.readStamp())
    case .interruption: return .interruption(try self.readStamp())
    case .removal: return .removal(try self.readStamp())
    case .retry: return .retry(try self.readStamp())
    case .failure:
      return try .failure(
        self.readStamp(), self.read(),
        .init(attempt: self.read(), pause: self.read(), givesUp: self.readFlag()))
    case .success: return try .success(self.readStamp(), self.readCounted())
    case .unattempted: return .unattempted(try self.readStamp())
    case .pause: return .pause(queue: try self.readOptionalText())
    case .resume: return .resume(queue: try self.readOptionalText())
    case .part, .lastPart:
      return .part(
        try ConfirmationPart(
          offset: self.read(), isLast: tag == .lastPart, bytes: self.readCounted()))
    }
  }
}
