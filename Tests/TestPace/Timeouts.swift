internal import RaftPlatform
public import Testing

extension Duration {
  /// A limit or a timer of a test that has others running beside it: as it is, or ten times as long
  /// where the thread sanitizer makes all of them slow.
  public var scaled: Duration { self * slowness }

  /// The limit of a wait for something that must happen; only a failing test reaches it.
  public static var generous: Duration { .seconds(120).scaled }
}

/// Repeats an attempt with twice the limit until it returns `true`, and fails if no limit is enough.
///
/// It is for a limit in real time that the test waits out, and so must be short, but before whose end
/// some work must be done. A slow machine needs more attempts, and a bug fails them all.
public func withGrowingLimit(
  from first: Duration, sourceLocation: SourceLocation = #_sourceLocation,
  _ attempt: (Duration) async throws -> Bool
) async throws {
  var limit = first.scaled
  while try await !attempt(limit) {
    limit *= 2
    try #require(limit < .generous / 4, "no limit was enough", sourceLocation: sourceLocation)
  }
}

/// The sanitizer's library is there from the start, or never.
private let slowness = dlsym(dlopen(nil, RTLD_LAZY), "__tsan_init") == nil ? 1 : 10
