import Testing

/// The documentation covers what the package offers.
@Suite("The pages cover the package")
struct PagesTests {
  /// The library products, as the manifest names them; not those that are loaded and never imported.
  private static func products() throws -> [String] {
    let mark = ".library(name: \""
    return try SourceTree.text(of: "Package.swift").split(separator: "\n").compactMap { line in
      guard let index = line.ranges(of: mark).first, !line.contains("type: .dynamic") else {
        return nil
      }
      return String(line[index.upperBound...].prefix { $0 != "\"" })
    }
  }

  /// The symbols that a page of a DocC catalog lists under its heading "Topics".
  ///
  /// The result is empty if that heading is missing, or if one of its groups lists nothing.
  private static func topics(of page: String) -> [String] {
    let lines = page.split(separator: "\n").drop { $0 != "## Topics" }.dropFirst()
    var groups: [[String]] = []
    for line in lines {
      if line.hasPrefix("## ") { break }
      if line.hasPrefix("### ") {
        groups.append([])
      } else if line.hasPrefix("- ``"), line.hasSuffix("``"), !groups.isEmpty {
        groups[groups.count - 1].append(String(line.dropFirst(4).dropLast(2)))
      }
    }
    if groups.contains(where: { $0.isEmpty }) { return [] }
    return groups.flatMap { $0 }
  }

  @Test("Every library product has a catalog, which is built and whose samples are compiled")
  func catalogs() throws {
    let products = try Self.products()
    #expect(products.contains("Raft") && products.contains("RaftFileStore"))
    // The script builds the modules that the landing page of the site lists.
    let landing = ".ci/swift-raft.docc/swift-raft.md"
    let script = try SourceTree.text(of: ".ci/build-docs")
    #expect(script.contains("landing=\(landing)\n"))
    let modules = Self.topics(of: try SourceTree.text(of: landing))
    let samples = try SourceTree.text(of: ".ci/check-examples")
    #expect(samples.contains("for page in docs/*.md docs/*/*.md Sources/*/*.docc/*.md; do"))
    let index = try SourceTree.text(of: ".spi.yml") + "\n"
    for product in products {
      let page = "Sources/\(product)/\(product).docc/\(product).md"
      guard SourceTree.exists(page) else {
        Issue.record("\(product) has no landing page \(page)")
        continue
      }
      let text = try SourceTree.text(of: page)
      #expect(text.hasPrefix("# ``\(product)``\n"), "\(page)")
      #expect(
        text.contains("```swift") || text.contains("`docs/"), "\(page) has no example or guide")
      #expect(modules.contains("/\(product)"), "\(landing) does not list \(product)")
      #expect(index.contains("- \(product)\n"), "the index of packages does not build \(product)")
    }
  }

  @Test("Every page of a catalog has topics, and each of its topics lists a symbol")
  func catalogTopics() throws {
    let pages = try SourceTree.paths(in: "Sources", endings: [".md"])
      .filter { $0.contains(".docc/") }
    #expect(pages.contains("Sources/RaftService/RaftService.docc/RaftServer.md"))
    for page in pages {
      let symbols = Self.topics(of: try SourceTree.text(of: page))
      #expect(!symbols.isEmpty, "\(page) has no topics, or an empty one")
    }
  }

  @Test("A heading without symbols does not count as topics")
  func emptyTopics() {
    let page: String = "# ``Module``\n\n## Topics\n\n### First\n\n- ``A``\n- ``B``\n"
    #expect(Self.topics(of: page) == ["A", "B"])
    #expect(Self.topics(of: page + "\n### Second\n").isEmpty)
    #expect(Self.topics(of: "# ``Module``\n\n## Topics\n").isEmpty)
    #expect(Self.topics(of: "# ``Module``\n\n### First\n\n- ``A``\n").isEmpty)
  }

  @Test(
    "The landing page of each main product has a whole example, which is compiled",
    arguments: ["RaftService", "RaftSQLite", "RaftTesting"])
  func wholeExample(of product: String) throws {
    let text = try SourceTree.text(of: "Sources/\(product)/\(product).docc/\(product).md")
    // A comment in the line before a block would make it a fragment, or leave it uncompiled.
    #expect(text.contains("\n\n```swift\nimport \(product)\n"))
    #expect(text.contains("@main ") || text.contains("@Test "))
  }

  @Test("The manual lists every product")
  func listedProducts() throws {
    let page = try Self.text(ofPage: "reference/products")
    for product in try Self.products() {
      #expect(page.contains("| `\(product)`"), "the page does not say what \(product) is for")
    }
  }

  @Test("The figures of the README are those that were measured")
  func figures() throws {
    let measured = try Self.text(ofPage: "reference/performance")
    let section = try SourceTree.text(of: "README.md").split(separator: "\n")
      .drop { $0 != "## Performance" }.dropFirst().prefix { !$0.hasPrefix("## ") }
    let figures = section.flatMap { line in
      line.split { !$0.isNumber && $0 != "." && $0 != "," }.filter { $0.contains(/[0-9][.,][0-9]/) }
    }
    #expect(!figures.isEmpty, "README.md has no section \"Performance\" with figures")
    for figure in figures {
      let number = String(figure.reversed().drop { !$0.isNumber }.reversed())
      #expect(measured.contains(number), "README.md says \(number), the page Performance does not")
    }
  }

  // MARK: The pages of the library

  /// The text of a page with each run of spaces and line ends as one space.
  private static func text(ofPage name: String) throws -> String {
    try SourceTree.text(of: "docs/\(name).md")
      .split { $0 == " " || $0 == "\n" }.joined(separator: " ")
  }

  @Test("The index links to every page of the manual, so that each is two links from the README")
  func links() throws {
    let index = try Self.text(ofPage: "README")
    for name in try SourceTree.names(in: "docs") where name != "README.md" && name != "images" {
      let pages =
        name.hasSuffix(".md")
        ? [name] : try SourceTree.names(in: "docs/\(name)").map { "\(name)/\($0)" }
      for page in pages { #expect(index.contains("](\(page))"), "\(page)") }
    }
    #expect(try SourceTree.text(of: "README.md").contains("](docs/README.md)"))
  }

  @Test(
    "Each sample on the pages about stores and transports is an excerpt of an example that passes the suites",
    arguments: ["advanced/stores", "advanced/transports"])
  func excerpts(of page: String) throws {
    let parts = try Self.text(ofPage: page).split(separator: " ```swift ")
    #expect(parts.count > 1)
    for (before, block) in zip(parts, parts.dropFirst()) {
      let path = try #require(before.firstMatch(of: /<!-- from: (Examples\/KeyValue\/\S+) -->$/)?.1)
      let source: String = try SourceTree.text(of: String(path))
        .split { $0 == " " || $0 == "\n" }.joined(separator: " ")
      let sample = try #require(block.split(separator: " ```").first)
      #expect(source.contains(sample), "\(path) does not have: \(sample)")
    }
  }

  @Test("Every case of every error of a node is on the page about nodes")
  func errors() throws {
    let page = try Self.text(ofPage: "advanced/node")
    var seen = 0
    for file in try SourceTree.files(in: "Sources/Raft/Errors") {
      var error: String?
      for line in file.lines {
        if line.hasPrefix("public enum "), line.contains(": Error") {
          error = line.dropFirst(12).split(separator: ":").first.map(String.init)
        } else if line.hasPrefix("}") {
          error = nil
        } else if let error, line.hasPrefix("  case ") {
          let name = line.dropFirst(7).prefix { $0.isLetter }
          #expect(page.contains("`\(error).\(name)"), "\(error).\(name)")
          seen += 1
        }
      }
    }
    #expect(seen >= 45)
  }

  @Test("Every name that a recorder of measures hears is on the page about diagnosing")
  func measures() throws {
    let page = try Self.text(ofPage: "operating/diagnosing")
    let names = try SourceTree.text(of: "Sources/Raft/Statistics/MetricsRecorder.swift")
      .split(separator: "\"").filter { $0.hasPrefix("raft.") }
    #expect(names.count == 22)
    for name in names { #expect(page.contains("`\(name)`"), "\(name)") }
  }
}
