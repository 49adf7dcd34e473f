import RaftPlatform
import Testing

// The code uses the field's words, so that a search for one finds everything.
extension TidyTests {
  /// Words that stand neither in names nor in comments and titles, with the word to use instead.
  private static let retired = Self.table([
    "response": "answer answers answered answering unanswered",
    "reject": "refuse refuses refused refusing refusal refusals",
    "directory": "folder folders",
    "corruption": "damage damages damaged damaging",
    "fault": "trouble troubles",
    "timeout": "patience",
    "random": "dice",
    "server": "station stations",
  ])

  /// Words that are ordinary English in a sentence, but stand in no name.
  private static let retiredInNames = Self.table([
    "index or location": "place places",
    "random": "chance",
    "process or run": "life lives",
    "request": "ticket tickets question questions wish wishes",
    "time": "moment moments",
    "notify or receive": "tell told hear heard",
    "subcommand or help": "verb verbs guide",
    "endpoint": "door doors",
    "catalog": "shelf",
  ]).merging(Self.retired) { $1 }

  /// Names that are public without the keyword, are stored or printed, or have "place" as a verb.
  private static let released: Set<Substring> = [
    "answered", "wrongAnswer", "unanswered", "appendAnswered", "voteAnswered", "preVoteAnswered",
    "snapshotAnswered", "transferAnswered", "refused", "refusal", "refusals", "contactRefused",
    "damage", "damaged", "trouble", "troublesEnd", "noneHeard", "tell", "Place", "makePlace",
    "removePlace", "inPlace", "places", "placeReplicas", "placeForced", "placeChange",
  ]

  @Test("Names, comments and titles use the field's words")
  func words() throws {
    // Without its first letter a word has one spelling, for which the C library searches quickly.
    let stems = Set(Self.retiredInNames.keys.map { String($0.dropFirst().prefix(4)) })
    for file in try Self.swift() where file.name != "TidyTests+Words.swift" {
      for (number, (line, code)) in zip(file.lines, file.code).enumerated()
      where line.withCString({ text in stems.contains { strstr(text, $0) != nil } }) {
        if let usual = Self.usualWord(for: line, code: code) {
          Issue.record("\(file):\(number + 1): say \(usual): \(line)")
        }
      }
    }
  }

  @Test(
    "The search for retired words finds them, and passes public names",
    arguments: [
      ("let lastAnswer = 1", "response"), ("for place in all {", "index or location"),
      ("struct FolderTests {", "directory"), ("/// It is refused.", "reject"),
      (#"@Test("Damage is found")"#, "corruption"), ("/// See `damage`, in place.", nil),
      ("public var trouble: Int", nil), ("let indices = peer.trouble", nil),
    ] as [(String, String?)])
  func searchFindsWords(line: String, usual: String?) {
    #expect(Self.usualWord(for: line, code: SourceFile(path: "", text: line).code[0]) == usual)
  }

  /// What to write in place of the line's first retired word; `nil` if it has none.
  private static func usualWord(for line: String, code: String) -> String? {
    let tokens = code.split { !$0.isLetter && !$0.isNumber }
    let keywords: Set<Substring> = [
      "let", "var", "for", "func", "case", "struct", "class", "enum", "protocol", "typealias",
    ]
    let names = zip(tokens, tokens.dropFirst())
      .filter { keywords.contains($0) && !self.released.contains($1) }.map(\.1)
    for name in tokens.contains("public") ? [] : names {
      let spaced = name.map { $0.isUppercase ? " \($0.lowercased())" : "\($0)" }.joined()
      if let usual = spaced.split(separator: " ").compactMap({ self.retiredInNames[$0] }).first {
        return usual
      }
    }
    let text = line.drop { $0 == " " }
    guard ["//", "@Test(", "@Suite("].contains(where: text.hasPrefix) else { return nil }
    // Every second part is a name in backticks.
    let prose = text.lowercased().split(separator: "`").enumerated().filter { $0.offset % 2 == 0 }
    let words = prose.flatMap { $0.element.split { $0 == " " || $0 == "\"" } }
    return words.compactMap { self.retired[$0.prefix(while: \.isLetter)] }.first
  }

  private static func table(_ words: [String: String]) -> [Substring: String] {
    Dictionary(
      uniqueKeysWithValues: words.flatMap { usual, old in
        old.split(separator: " ").map { ($0, usual) }
      })
  }
}
