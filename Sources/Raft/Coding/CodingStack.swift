import RaftPlatform

/// Provides the stack for `Codable` code, which recurses as deeply as its value is nested.
enum CodingStack {
  /// The error of a coder that found the stack almost used up.
  struct Exhausted: Error {}

  /// The stack sizes for encoding and for reading back; only pages that are used take memory.
  static let writing = [64 << 20, 512 << 20]
  /// Reading can use more, because another build may have larger frames than the one that wrote.
  static let reading = Self.writing + [Int(clamping: 4 << 30 as Int64)]

  static var isLow: Bool { raft_stack_is_low() }

  /// Runs the body, and repeats it on threads with these stack sizes while it throws ``Exhausted``.
  ///
  /// Starting again needs one thread for each size. Continuing on a new thread would need one for
  /// each element of a container that lies at the limit.
  @inline(__always)
  static func run<Value>(_ sizes: @autoclosure () -> [Int], _ body: () throws -> Value) throws
    -> Value
  {
    do { return try body() } catch is Exhausted {}
    return try Self.runOnThreads(sizes(), body)
  }

  // Generic code looks up the metadata of its types on entry, so rare paths are not inlined.
  @inline(never)
  private static func runOnThreads<Value>(_ sizes: [Int], _ body: () throws -> Value) throws
    -> Value
  {
    for size in sizes {
      var result: Result<Value, any Error> = .failure(Exhausted())
      withoutActuallyEscaping(body) { body in
        let work = Work { result = Result(catching: body) }
        raft_run_with_stack(
          size,
          { context in
            if let context { Unmanaged<Work>.fromOpaque(context).takeUnretainedValue().body?() }
            return nil
          }, Unmanaged.passUnretained(work).toOpaque())
        withExtendedLifetime(work) { work.body = nil }
      }
      do { return try result.get() } catch is Exhausted {}
    }
    throw CodingFault("the value is nested too deeply for the largest available stack")
  }

  private final class Work {
    var body: (() -> Void)?

    init(_ body: @escaping () -> Void) { self.body = body }
  }
}
