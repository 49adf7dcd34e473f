import RaftPlatform
import TestPace
import Testing

/// Rules that a reader would otherwise have to remember.
@Suite("The sources are tidy", .longRun)
struct TidyTests {
  /// What no library imports: it would draw in more than a server wants to carry.
  private static let heavy: Set = [
    "Foundation", "FoundationEssentials", "FoundationNetworking", "Dispatch",
  ]
  /// The one exception, which binds Foundation's types in SQL; Apple's systems have no `FoundationEssentials`.
  private static let foundationUser: String = "Sources/RaftSQLite/SQL/FoundationValue.swift"

  @Test("The checks see the files that they are about")
  func filesAreSeen() throws {
    let files = try Self.swift()
    let own = try #require(files.first { $0.name == "TidyTests.swift" })
    #expect(own.imports == ["RaftPlatform", "TestPace", "Testing"])
    #expect(files.contains { $0.path == "Sources/RaftEngine/Log/LogIDList.swift" })
    #expect(
      try SourceTree.files(in: "Sources/RaftPlatform").contains { $0.imports.contains("Glibc") })
  }

  @Test("No file has over 400 lines besides comments, or 600 if it is one type with private state")
  func fileLengths() throws {
    for file in try Self.everything() where !file.name.hasSuffix(".md") {
      // Extensions in other files could not reach that state.
      let isOneType =
        file.lines.count { $0 == "}" } == 1
        && file.lines.contains { $0.hasPrefix("  private let state") }
      #expect(
        file.lengthWithoutComments <= (isOneType ? 600 : 400),
        "\(file) has \(file.lengthWithoutComments) lines besides comments: split it")
    }
  }

  @Test("Comments do not count towards the length of a file")
  func commentsAreFree() {
    let text: String = "/// A summary.\n///\nlet a = 1  // A reason.\n\n  // A note.\nlet b = 2\n"
    #expect(SourceFile(path: "", text: text).lengthWithoutComments == 3)
  }

  @Test("No file has a name that says nothing")
  func fileNames() throws {
    for file in try Self.everything() {
      for word in ["Util", "Helper", "Manager", "Common", "Misc", "Impl"] {
        #expect(!file.name.contains(word), "\(file): name it after what it holds")
      }
    }
  }

  @Test("Nothing is left for later")
  func nothingLeftOpen() throws {
    let marks = ["TO" + "DO", "FIX" + "ME"]
    for file in try Self.everything() {
      for (number, line) in file.lines.enumerated() {
        for mark in marks {
          #expect(strstr(line, mark) == nil, "\(file):\(number + 1): finish it or open an issue")
        }
      }
    }
  }

  @Test("Nothing sleeps: waiting is for a condition, with a deadline")
  func nothingSleeps() throws {
    for file in try Self.swift() {
      for (number, line) in file.code.enumerated() where strstr(line, "sleep") != nil {
        let words = SourceWords(line)
        let sleeps =
          line.contains("Task.sleep") || line.contains("Thread.sleep")
          || words.calls("usleep") || words.calls("nanosleep")
          || (words.calls("sleep") && !line.contains(".sleep(") && !line.contains("func sleep("))
        #expect(!sleeps, "\(file):\(number + 1): \(line)")
      }
    }
  }

  @Test("Only a suite that has its turn at once has a short time limit")
  func timeLimits() throws {
    for file in try SourceTree.files(in: "Tests") {
      guard !file.code.contains(where: { strstr($0, ".realTime") != nil }) else { continue }
      for (number, line) in file.code.enumerated() where strstr(line, ".timeLimit(") != nil {
        #expect(line.contains(".minutes(30)"), "\(file):\(number + 1): allow 30 minutes")
      }
    }
  }

  @Test("A target imports only what the manifest gives it")
  func imports() throws {
    let (targets, manifest) = (try Self.targets(), try Self.manifest())
    for (target, directory) in targets {
      let allowed = try #require(manifest[target], "\(target) is not in the manifest")
      for file in try SourceTree.files(in: directory) {
        for module in file.imports {
          #expect(
            targets[module] == nil || module == "RaftPlatform" || allowed.contains(module),
            "\(file) imports \(module)")
          let isException: Bool =
            file.path == Self.foundationUser
            && ["Foundation", "FoundationEssentials"].contains(module)
          #expect(!Self.heavy.contains(module) || isException, "\(file) imports \(module)")
        }
      }
    }
  }

  @Test("ARCHITECTURE.md names every target, and each library above all that it depends on")
  func layers() throws {
    let (targets, manifest) = (try Self.targets(), try Self.manifest())
    let page = try SourceTree.text(of: "ARCHITECTURE.md")
    var (layer, layers) = (0, [String: Int]())
    for cells in page.split(separator: "\n").map({ $0.split(separator: "|") })
    where cells.count == 3 {
      layer = Int(cells[0].filter(\.isNumber)) ?? layer
      for name in cells[1].split(separator: "`") { layers[String(name)] = layer }
    }
    for (target, directory) in targets {
      #expect(page.contains("`\(target)`"), "\(target) is not described")
      guard directory.hasPrefix("Sources/") else { continue }
      let own = try #require(layers[target], "\(target) has no layer")
      for lower in manifest[target] ?? [] where targets[lower] != nil {
        #expect(layers[lower] ?? .max < own, "\(target) depends on \(lower)")
      }
    }
  }

  @Test("The engine is pure: no imports, no clock, no waiting, no printing, no unordered walks")
  func engineIsPure() throws {
    for file in try SourceTree.files(in: "Sources/RaftEngine") {
      #expect(file.imports == [], "\(file) imports something")
      for (number, line) in file.code.enumerated() {
        if let impurity = Self.impurity(of: line, in: file) {
          Issue.record("\(file):\(number + 1): \(impurity): \(line)")
        }
      }
    }
  }

  @Test(
    "The search for impurities finds them",
    arguments: [
      "print(engine)", "func wait() async {", "await reply", "Task { }", "let now: Date",
      "var peers: Set<NodeID>", "Set(peers)", "var places: [NodeID: Int]", "= [:]",
      "Dictionary(grouping: a)", "Int.random(in: 0..<3)", "peers.shuffled()", "id.hashValue",
      "ContinuousClock.now",
    ])
  func searchFindsImpurities(line: String) {
    let file = SourceFile(path: "Sources/RaftEngine/Engine/Engine.swift", text: line)
    #expect(Self.impurity(of: file.code[0], in: file) != nil)
  }

  @Test(
    "The search for impurities passes what is pure",
    arguments: [
      "// print(engine) and await", "let text = \"await Task\"", "Int.random(in: 0..<3, using: &g)",
      "self.updateDate2", "let reprint = 3", "peers[at: index]", "[String]()", "offSet()",
    ])
  func searchPassesPurity(line: String) {
    let file = SourceFile(path: "Sources/RaftEngine/Engine/Engine.swift", text: line)
    #expect(Self.impurity(of: file.code[0], in: file) == nil)
  }

  /// What of a line of the engine depends on more than its inputs; `nil` if nothing does.
  private static func impurity(of line: String, in file: SourceFile) -> String? {
    let words = SourceWords(line)
    for word in ["async", "await", "Task", "Date", "Clock", "ContinuousClock", "SuspendingClock"]
    where words.contains(word) {
      return word
    }
    for word in ["print", "debugPrint", "dump"] where words.calls(word) { return "printing" }
    for word in ["random", "randomElement", "shuffle", "shuffled"]
    where words.calls(word) && !line.contains("using:") {
      return "randomness of the system"
    }
    if words.contains("hashValue") { return "a hash, which differs from process to process" }
    let isUnordered =
      words.contains("Set") || words.contains("Dictionary") || line.contains("[:]")
      || line.contains(/\[[A-Z][A-Za-z0-9.]*\??\s*:\s/)
    if isUnordered, file.name != "Member.swift" { return "an order that differs every time" }
    return nil
  }

  /// The targets of the library, of the programs and of the large example, with their directories.
  private static func targets() throws -> [String: String] {
    var targets: [String: String] = [:]
    for directory in ["Sources", "Tools", "Examples/SensorFleet"] {
      for name in try SourceTree.names(in: directory) where !name.hasSuffix(".md") {
        // A system library's directory has the name of that library, and its target a prefix too.
        let isSystemLibrary: Bool = ["CSQLite", "COpenSSL", "CRocksDB"].contains(name)
        targets[isSystemLibrary ? "CRaft\(name.dropFirst())" : name] = "\(directory)/\(name)"
      }
    }
    return targets
  }

  /// The quoted names in the declaration of each target, after its own.
  private static func manifest() throws -> [String: [String]] {
    var declarations: [[String]] = [[]]
    for line in try SourceTree.text(of: "Package.swift").split(separator: "\n") {
      if line == "    // Tests." { break }
      if line.prefix(while: \.isWhitespace).count == 4 { declarations.append([]) }
      for (index, part) in line.split(separator: "\"").enumerated() where index % 2 == 1 {
        declarations[declarations.count - 1].append(String(part))
      }
    }
    // Products of the same name come first.
    return Dictionary(declarations.map { ($0.first ?? "", Array($0.dropFirst())) }) { $1 }
  }

  private static let directories = ["Sources", "Tools", "Examples/SensorFleet", "Tests"]

  static func swift() throws -> [SourceFile] {
    try self.directories.flatMap { try SourceTree.files(in: $0) }
  }

  private static func everything() throws -> [SourceFile] {
    try self.directories.flatMap {
      try SourceTree.files(in: $0, endings: [".swift", ".c", ".h", ".md"])
    }
  }
}

/// The words of a line of code: runs of letters, digits and underscores.
private struct SourceWords {
  private let words: [Substring]
  private let line: String

  init(_ line: String) {
    self.line = line
    self.words = line.split { !($0.isLetter || $0.isNumber || $0 == "_") }
  }

  func contains(_ word: String) -> Bool {
    self.words.contains(word[...])
  }

  /// Whether the word stands right before an opening parenthesis.
  func calls(_ word: String) -> Bool {
    self.contains(word) && self.line.contains("\(word)(")
  }
}

extension SourceFile {
  /// The modules that the file imports.
  fileprivate var imports: [String] {
    self.code.compactMap { line in
      let words = line.split { $0 == " " || $0 == "." }
      guard let keyword = words.firstIndex(of: "import"),
        words[..<keyword].allSatisfy({ $0.hasPrefix("@") || $0.allSatisfy(\.isLowercase) })
      else { return nil }
      let kinds: Set<Substring> = ["struct", "class", "enum", "protocol", "func", "typealias"]
      return words[words.index(after: keyword)...].first { !kinds.contains($0) }.map(String.init)
    }
  }
}
