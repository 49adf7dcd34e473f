package import FoundationEssentials

/// A site that the documentation compiler made.
package struct Site {
  package let name: String
  package let pages: [Page]
  /// The text of each SVG image, by its name.
  private(set) var images: [String: String] = [:]

  package init(_ name: String, pages: [Page]) {
    self.name = name
    self.pages = pages
  }

  /// All pages of a site in a directory, sorted by address.
  package init(_ name: String, in directory: String) throws {
    let root = directory + "/data"
    var pages: [Page] = []
    func look(in path: String) throws {
      for name in try FileManager.default.contentsOfDirectory(atPath: root + path).sorted() {
        let inner = path + "/" + name
        guard name.hasSuffix(".json") else {
          try look(in: inner)
          continue
        }
        let data = try Data(contentsOf: URL(filePath: root + inner))
        pages.append(try Page(address: String(inner.dropLast(5)), json: data))
      }
    }
    try look(in: "/documentation")
    self.init(name, pages: pages)
    let paths = (try? FileManager.default.subpathsOfDirectory(atPath: directory + "/images")) ?? []
    for path in paths where path.hasSuffix(".svg") {
      let url = URL(filePath: "\(directory)/images/\(path)")
      self.images[url.lastPathComponent] = String(
        decoding: try Data(contentsOf: url), as: UTF8.self)
    }
  }
}

extension Page {
  /// A page from the documentation compiler's own form.
  package init(address: String, json: Data) throws {
    self.init(address: address, content: try JSONDecoder().decode(JSONValue.self, from: json))
  }
}
