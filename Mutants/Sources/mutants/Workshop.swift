import Weaving

/// Copies the library and the simulator, weaves the mutants in, and builds them.
struct Workshop {
  let root: String
  /// Where the copy lies.
  var directory: String { "\(self.root)/.build/mutants" }
  var runner: String { "\(self.directory)/.build/release/mutant-runner" }

  /// The known mutants, sorted by name; their numbers begin with 1.
  let known: [KnownMutant]
  /// The mechanical ones that were drawn; their numbers follow.
  private(set) var mechanical: [MechanicalMutant] = []
  /// How many of the drawn ones did not compile.
  private(set) var skippedCount = 0
  private var grafts: [String: [Graft]] = [:]
  private var texts: [String: SourceText] = [:]

  /// The files from which mechanical mutants are drawn: votes, commit, membership and log.
  static let mechanicalFiles = [
    "Engine/Engine+Election.swift", "Engine/Engine+Following.swift", "Engine/Engine+Leading.swift",
    "Engine/Engine+Membership.swift", "Engine/Engine+Storage.swift", "Engine/IOCursor.swift",
    "Log/LogIDList.swift", "Membership/Membership.swift", "Membership/MembershipState.swift",
    "Progress/Progress.swift", "Quorum/Quorum.swift", "Vocabulary/LeadershipRule.swift",
  ].map { "Sources/RaftEngine/\($0)" }

  /// What the simulator needs, and itself.
  private static let modules = [
    "CRaftPlatform", "CRaftChecksum", "RaftPlatform", "RaftConcurrency", "RaftEngine", "Raft",
    "RaftCodec", "RaftMemoryStore", "RaftSessions", "RaftCoordination", "RaftSimulator",
    "RaftCollections", "RaftJSON", "RaftCluster", "RaftFiles", "RaftFileStore", "RaftStoreTesting",
    "RaftSockets", "RaftHTTP", "RaftHTTPTransport", "RaftTCPTransport", "RaftService", "CSQLite",
    "RaftSQLite", "COpenSSL", "RaftTLS", "RaftTesting", "RaftFaultRun",
  ]

  /// The runner, and the crash test of the shared log.
  private static let runnerFiles =
    ["Mutants/Runner/Main.swift", "Mutants/Runner/Traces.swift"]
    + ["StoreModel", "Crashes/RandomSteps", "Shared/SharedRun"].map {
      "Tests/RaftFileStoreTests/\($0).swift"
    }

  init(root: String) throws(MutantError) {
    self.root = root
    let directory = "\(root)/Mutants/Known"
    var known: [KnownMutant] = []
    for file in try Files.names(below: directory, ending: ".mutant") {
      known.append(
        try KnownMutant(
          name: String(file.dropLast(7)), text: try Files.text(of: "\(directory)/\(file)")))
    }
    self.known = known
    for (index, mutant) in known.enumerated() {
      for edit in mutant.edits { try self.graft(edit, of: mutant.name, number: index + 1) }
    }
    for (path, grafts) in self.grafts {
      _ = try Loom.weave(grafts, into: try self.text(path))
    }
  }

  private mutating func text(_ path: String) throws(MutantError) -> SourceText {
    if let known = self.texts[path] { return known }
    let text = SourceText(path: path, text: try Files.text(of: "\(self.root)/\(path)"))
    self.texts[path] = text
    return text
  }

  private mutating func graft(
    _ edit: KnownMutant.Edit, of name: String, number: Int
  ) throws(MutantError) {
    do {
      let range = try self.text(edit.file).index(of: edit.original, after: edit.anchor)
      let change: Graft.Change =
        edit.form == .expression ? .expression(edit.replacement) : .statements(edit.replacement)
      self.grafts[edit.file, default: []].append(
        Graft(number: number, range: range, change: change))
    } catch {
      throw MutantError("\(error); correct Mutants/Known/\(name).mutant")
    }
  }

  // MARK: Building

  /// Draws mechanical mutants, weaves, and builds; mutants that do not compile make room for
  /// others.
  mutating func build(mechanical count: Int, seed: UInt64, jobs: Int) throws(MutantError) {
    var candidates: [MechanicalMutant] = []
    for path in Self.mechanicalFiles { candidates += MechanicalMutant.all(in: try self.text(path)) }
    var drawn = MechanicalMutant.draw(candidates.count, of: candidates, seed: seed)
    drawn.removeAll { mutant in
      let graft = Graft(number: 0, range: mutant.range, change: mutant.change)
      return Loom.fitting([graft], beside: self.grafts[mutant.file] ?? []).isEmpty
    }
    for _ in 0..<8 {
      self.mechanical = Array(drawn.prefix(count))
      try self.writeCopy()
      guard let broken = try self.compile(jobs: jobs) else { return }
      let refused = Set(self.mechanical.indices.filter { broken.contains(self.number(of: $0)) })
      guard !refused.isEmpty else {
        throw MutantError("the woven sources do not compile; see \(self.directory)/build.txt")
      }
      self.skippedCount += refused.count
      drawn = drawn.indices.filter { !refused.contains($0) }.map { drawn[$0] }
    }
    throw MutantError("too many mutants do not compile; see \(self.directory)/build.txt")
  }

  /// The number of the mechanical mutant at this index.
  func number(of index: Int) -> Int { self.known.count + 1 + index }

  private func writeCopy() throws(MutantError) {
    try Files.write(
      Files.text(of: "\(self.root)/Package.swift") + Self.manifestEnd,
      to: "\(self.directory)/Package.swift")
    var grafts = self.grafts
    var operations: [(Int, MechanicalMutant.Operation)] = []
    for (index, mutant) in self.mechanical.enumerated() {
      grafts[mutant.file, default: []].append(
        Graft(number: self.number(of: index), range: mutant.range, change: mutant.change))
      if case .operation(_, let operation) = mutant.change {
        operations.append((self.number(of: index), operation))
      }
    }
    for module in Self.modules.map({ ($0 == "RaftFaultRun" ? "Tools/" : "Sources/") + $0 }) {
      let names = try Self.sources(below: "\(self.root)/\(module)")
      let copied = (try? Self.sources(below: "\(self.directory)/\(module)")) ?? []
      for name in copied where !names.contains(name) && name != "Mutation.swift" {
        Files.remove("\(self.directory)/\(module)/\(name)")
      }
      for name in names {
        let path = "\(module)/\(name)"
        let text = SourceText(path: path, text: try Files.text(of: "\(self.root)/\(path)"))
        try Files.write(
          try Loom.weave(grafts[path] ?? [], into: text), to: "\(self.directory)/\(path)")
      }
    }
    try Files.write(
      SwitchSource.text(operations: operations),
      to: "\(self.directory)/Sources/RaftEngine/Mutation.swift")
    for (number, path) in Self.runnerFiles.enumerated() {
      try Files.write(
        try Files.text(of: "\(self.root)/\(path)"),
        to:
          "\(self.directory)/Sources/mutant-runner/\(number == 0 ? "Main" : "Part\(number)").swift")
    }
  }

  private static func sources(below directory: String) throws(MutantError) -> [String] {
    var names: [String] = []
    for ending in [".swift", ".c", ".h", ".modulemap"] {
      names += try Files.names(below: directory, ending: ending)
    }
    return names
  }

  /// Builds; `nil` if that succeeds, else the mutants in whose lines the compiler found errors.
  private func compile(jobs: Int) throws(MutantError) -> Set<Int>? {
    let log = "\(self.directory)/build.txt"
    let words = [
      "swift", "build", "--configuration", "release", "--package-path", self.directory, "--jobs",
      "\(jobs)", "--traits", "SQLite", "-debug-info-format", "none",
    ]
    guard try Child.await(try Child.start(words, outputTo: log)).end != .exited(0) else {
      return nil
    }
    return CompilerErrors.mutants(in: try Files.text(of: log)) { path, line in
      guard let text = try? Files.text(of: path) else { return nil }
      return text.split(separator: "\n", omittingEmptySubsequences: false).dropFirst(line - 1).first
        .map(String.init)
    }
  }

  /// Reduces the package to these modules and the runner; mutants may cause warnings.
  private static let manifestEnd = """
    (package.products, package.dependencies) = ([], [])
    package.targets.removeAll {
      !\(Self.modules).contains(String($0.path?.split(separator: "/").last ?? $0.name[...]))
    }
    package.targets.append(program("mutant-runner", on: ["RaftSimulator", "RaftFileStore", "RaftFaultRun"], in: "Sources"))
    for target in package.targets where target.swiftSettings != nil {
      target.dependencies.removeAll { if case .productItem = $0 { true } else { false } }
      target.swiftSettings =
        language + [.unsafeFlags(["-enforce-exclusivity=unchecked", "-suppress-warnings"])]
    }

    """
}
