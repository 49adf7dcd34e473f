/// The destination of a writer's response, erased to one machine word.
///
/// It holds a continuation or, for a submitted command, the object that reports its progress. Only
/// `MachineBox` and `RaftNode`, which are generic, know the type.
@usableFromInline
struct ReplyToken: Sendable {
  @usableFromInline let raw: UInt

  @usableFromInline
  init(raw: UInt) {
    self.raw = raw
  }

  @inlinable
  init<Reply: Sendable>(_ continuation: UnsafeContinuation<Result<Reply, WriteError>, Never>) {
    self.init(raw: unsafeBitCast(continuation, to: UInt.self))
  }

  @inlinable
  func continuation<Reply: Sendable>(
    for type: Reply.Type
  ) -> UnsafeContinuation<Result<Reply, WriteError>, Never> {
    unsafeBitCast(self.raw, to: UnsafeContinuation<Result<Reply, WriteError>, Never>.self)
  }

  /// For commands without a responder.
  @usableFromInline static let none = ReplyToken(raw: 0)

  /// Keeps the object until ``takeObject(as:)``.
  @inlinable
  init(keeping object: some AnyObject & Sendable) {
    self.init(raw: UInt(bitPattern: Unmanaged.passRetained(object).toOpaque()))
  }

  private var pointer: UnsafeRawPointer {
    guard let pointer = UnsafeRawPointer(bitPattern: self.raw) else {
      preconditionFailure("a token without an object")
    }
    return pointer
  }

  /// The kept object.
  func object<Kept: AnyObject>(as type: Kept.Type) -> Kept {
    Unmanaged<Kept>.fromOpaque(self.pointer).takeUnretainedValue()
  }

  /// Releases and returns the kept object; to be called once.
  @usableFromInline
  @discardableResult
  func takeObject<Kept: AnyObject>(as type: Kept.Type) -> Kept {
    Unmanaged<Kept>.fromOpaque(self.pointer).takeRetainedValue()
  }
}

/// A writer in a batch: its entries, and where the response goes.
@usableFromInline
struct Writer: Sendable {
  /// Which response the writer expects.
  @usableFromInline
  enum Form: Sendable {
    /// One response.
    case single
    /// One response for each entry, in an array.
    case several
    /// The position of a blank entry, or of the last of several envelopes.
    case barrier
    /// One report when the command is committed, and one when it is applied.
    case submission
    /// No response: the writer does not wait.
    case fireAndForget
    /// Only a rejection: the token is the number of a batch of the ``WriteSource``.
    case batch

    /// Whether the writer's task waits for the response.
    var isAwaited: Bool {
      switch self {
      case .single, .several, .barrier: true
      case .submission, .fireAndForget, .batch: false
      }
    }
  }

  /// The offsets of the writer's entries in their batch.
  @usableFromInline let first: Int
  @usableFromInline let last: Int
  @usableFromInline let form: Form
  @usableFromInline let token: ReplyToken

  @usableFromInline
  init(first: Int, last: Int, form: Form, token: ReplyToken) {
    self.first = first
    self.last = last
    self.form = form
    self.token = token
  }
}
