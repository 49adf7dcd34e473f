import Testing

/// The page about settings has one row for each public setting, and none for a setting that is gone.
@Suite("The page about settings explains each setting")
struct SettingsPageTests {
  @Test("Each setting of a server, a node and a host has a default, a meaning and advice")
  func mainSettings() throws {
    let files: [SourceFile] =
      try SourceTree.files(in: "Sources/Raft/Node") + SourceTree.files(in: "Sources/RaftService")
    var seen: Int = 0
    seen += try Self.check("ServerOptions", in: files, under: "Server")
    seen += try Self.check("Configuration", in: files, under: "Node")
    seen += try Self.check("RaftHostOptions", in: files, under: "Host")
    #expect(seen >= 95)
  }

  @Test("Each setting within those settings has a default, a meaning and advice")
  func nestedSettings() throws {
    let types: [(name: String, directory: String, heading: String)] = [
      ("BackupSchedule", "Sources/RaftService/Backup", "Backup schedule"),
      ("DeadVoterPolicy", "Sources/RaftCluster/Autopilot", "Dead voters"),
      ("Configuration", "Sources/RaftTCPTransport", "Transport"),
      ("FileStoreConfiguration", "Sources/RaftFileStore", "File store"),
    ]
    var seen: Int = 0
    for type in types {
      let files: [SourceFile] = try SourceTree.files(in: type.directory)
      seen += try Self.check(type.name, in: files, under: type.heading)
    }
    #expect(seen >= 26)
  }

  @Test("The search finds the properties that can be set, also in an extension, and no others")
  func searchFindsSettings() {
    let lines: [String] = [
      "public struct Options: Sendable {",
      "  public var plain = 1",
      "  public var closure: () -> Void = {}",
      "  public var observed: Int {",
      "    didSet {}",
      "  }",
      "  public var derived: Int { 1 }",
      "  var hidden = 1",
      "  public struct Inner {",
      "    public var inner = 1",
      "  }",
      "}",
      "public struct OptionsOfOthers {",
      "  public var other = 1",
      "}",
      "extension Options {",
      "  public var added: Int {",
      "    get { 1 }",
      "    set {}",
      "  }",
      "}",
    ]
    let file = SourceFile(path: "", text: lines.joined(separator: "\n"))
    let expected: [String] = ["plain", "closure", "observed", "added"]
    #expect(Self.settings(of: "Options", in: file) == expected)
  }

  /// Compares the settings of a type with the rows of one section, and returns their number.
  private static func check(_ type: String, in files: [SourceFile], under heading: String) throws
    -> Int
  {
    let settings: [String] = files.flatMap { Self.settings(of: type, in: $0) }
    let rows: [[Substring]] = try Self.rows(under: heading)
    for setting in settings {
      let matches: [[Substring]] = rows.filter { $0[0] == "`\(setting)`" }
      guard matches.count == 1, let row = matches.first else {
        Issue.record("\(type).\(setting) needs one row under \(heading), and has \(matches.count)")
        continue
      }
      let meaningLength: Int = row[2].split(separator: " ").count
      #expect(!row[1].isEmpty, "\(type).\(setting) has no default")
      #expect(meaningLength >= 5, "\(type).\(setting) has no meaning")
      #expect(!row[3].isEmpty, "\(type).\(setting) has no advice")
    }
    for row in rows {
      let name = String(row[0].dropFirst().dropLast())
      #expect(settings.contains(name), "\(type) has no setting \(name)")
    }
    return settings.count
  }

  /// The rows of settings in a section of the page, each as its name, default, meaning and advice.
  private static func rows(under heading: String) throws -> [[Substring]] {
    let text: String = try SourceTree.text(of: "docs/reference/settings.md")
    var rows: [[Substring]] = []
    var isInSection: Bool = false
    for line in text.split(separator: "\n") {
      if line.hasPrefix("## ") { isInSection = line.dropFirst(3) == heading }
      guard isInSection, line.hasPrefix("| `") else { continue }
      let parts: [Substring] = line.split(separator: "|")
      // Each cell has one space on either side.
      let cells: [Substring] = parts.map { $0.dropFirst().dropLast() }
      if cells.count == 4 { rows.append(cells) }
    }
    return rows
  }

  /// The public properties that can be set, among those that a file declares for a structure.
  private static func settings(of type: String, in file: SourceFile) -> [String] {
    let openings: [String] = ["public struct", "extension"].flatMap { (keyword: String) in
      ["\(keyword) \(type):", "\(keyword) \(type) {"]
    }
    let keywords: String = "public var "
    var names: [String] = []
    // The indentation of the type's declaration; `nil` outside of it.
    var typeIndentation: Int?
    for (number, line) in file.code.enumerated() {
      let indentation: Int = line.utf8.prefix(while: { $0 == 0x20 }).count
      let code: Substring = line.dropFirst(indentation)
      guard let outer = typeIndentation else {
        if openings.contains(where: { code.hasPrefix($0) }) { typeIndentation = indentation }
        continue
      }
      if indentation == outer, code.hasPrefix("}") { typeIndentation = nil }
      guard indentation == outer + 2, code.hasPrefix(keywords) else { continue }
      let next: String = file.code.dropFirst(number + 1).first ?? ""
      let firstWord: Substring = next.split(separator: " ").first ?? ""
      let accessors: [Substring] = ["get", "set", "willSet", "didSet"]
      let isStored: Bool = code.contains(where: { $0 == "=" }) || code.allSatisfy({ $0 != "{" })
      guard isStored || accessors.contains(firstWord) else { continue }
      let name: Substring = code.dropFirst(keywords.count).prefix { $0.isLetter || $0.isNumber }
      names.append(String(name))
    }
    return names
  }
}
