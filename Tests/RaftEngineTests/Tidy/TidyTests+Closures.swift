import Testing

// A closure that a generic container lends as `inout` gains two stack frames at each access, until a call
// of it overflows the stack. `Guarded` has the details.
extension TidyTests {
  /// Declarations in another file than the samples.
  private static let otherFile = SourceFile(
    path: "Sources/Other/Other.swift",
    text: """
      typealias Notice = @Sendable () -> Void
      struct Pool<Element> {
        struct Limits { var count = 0 }
        typealias Job =
          @Sendable (Element) async throws(Failure)
          -> Void
        typealias Entry = (name: String, job: Job)
        typealias Reply<Value> = (Result<Value, Failure>) -> Void
        typealias Jobs = [Job]
        typealias Count = Int
        func run() -> Int { 0 }
      }
      """)

  @Test("No lock or other generic container holds a bare closure")
  func closures() throws {
    let files = try ["Sources", "Tools", "Examples", "Tests"].flatMap {
      try SourceTree.files(in: $0)
    }
    for finding in ClosureSearch(in: files).findings {
      Issue.record("\(finding): use GuardedClosure, or make the closure a property of a struct")
    }
  }

  @Test(
    "The search for bare closures finds them",
    arguments: [
      "let a = Guarded<@Sendable () -> String?>({ nil })", "let a: Guarded<@Sendable () -> Int?>",
      "let a = Mutex<(() -> Void)?>(nil)",
      "let a = Monitor<(Int, (count: Int, run: () -> Void))?>(nil)",
      "let a: Box<\n  (Int) async throws\n    -> Void\n>", "let a: [Int: Promise<() -> Void>]",
      "let a: Guarded<Optional<() -> Void>>", "let a: Guarded<Notice?>",
      "let a: Guarded<Other.Notice>",
      "let a: Guarded<Pool<Int>.Job>", "let a: Guarded<Pool.Reply<Int>?>",
      "extension Pool {\n  var a: Guarded<Entry?> { b }\n}",
      "extension Pool.Limits {\n  var a: Guarded<Job> { b }\n}",
      "class A {\n  typealias Run = () -> Bool\n  let a = Guarded<(ledger: B, run: Self.Run)?>(nil)\n}",
      "func a() {\n  typealias Run = () -> Bool\n  let b: Guarded<Run>\n}",
      "a = Guarded {\n  1\n}", "a = Guarded({ 1 })", "a = Mutex((count: 0, run: { 1 }))",
      "a = Guarded(nil as Notice?)", "init(run: @escaping () -> Void) { a = Guarded((0, run)) }",
      "let run: Notice\nlet a = Monitor(self.run)", "a = Guarded(run ?? {})",
      "func a(_ run: @escaping () -> Void) { b = Guarded(Optional(run)) }",
      "struct B { var run: Notice }\nlet a = Guarded(options.run)",
      "let run = { 1 }\nlet a = Guarded(run)",
    ])
  func searchFindsClosures(text: String) {
    #expect(Self.bareClosures(in: text).count == 1)
  }

  @Test(
    "The search for bare closures passes those that do not grow",
    arguments: [
      "let a = GuardedClosure<@Sendable () -> String?>({ nil })",
      "let a = Guarded<[() -> Void]>([])",
      "let a = Guarded<[Int: (name: String, run: Notice)]>([:])",
      "let a: Monitor<TimerQueue<Notice>>",
      "let a: Guarded<Pool.Jobs>", "let a: Guarded<Pool.Count>", "// Guarded<() -> Void>",
      "struct A {\n  struct Job {}\n  let a: Guarded<Job>\n}", "func a(_ b: Guarded<Int>) -> Bool",
      "func a(_ b: (Guarded<Int>) -> Void)", "if a < b, c({ () -> Int in 1 }) > 0 {}",
      "init(run: @escaping () -> Void) { a = Guarded(State(run: run)) }",
      "a = Guarded(items.map { $0.count })", "extension Guarded {}",
      "let count: () -> Int\nlet a = Guarded(count())",
    ])
  func searchPassesClosures(text: String) {
    #expect(Self.bareClosures(in: text) == [])
  }

  private static func bareClosures(in text: String) -> [String] {
    let file = SourceFile(path: "Sources/Sample/Sample.swift", text: text)
    return ClosureSearch(in: [file, Self.otherFile]).findings
  }
}
