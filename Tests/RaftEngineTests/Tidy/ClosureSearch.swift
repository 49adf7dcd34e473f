/// Finds closures that a generic container holds without a struct, class or enumeration around them.
///
/// `Guarded` explains why such a closure grows at each access. The search reads declared types, through
/// tuples, optionals and type aliases. Where the type of a lock is inferred, it reads the initial value,
/// and looks up names among the variables and parameters of the same file. It does not know the types of
/// functions, of their results, or of other files' variables.
///
/// Any type with written generic arguments counts as a container unless it is listed as safe, so a new one
/// is checked too.
struct ClosureSearch {
  /// A declaration `typealias Name = Type`.
  private struct Alias {
    let source: SourceTokens
    /// The type that declares it; `nil` at the top level of a file.
    let owner: String?
    let type: Range<Int>
  }

  /// The generic types that never write a closure back, so that it is wrapped only a fixed number of times.
  private static let safeContainers: Set<String> = [
    // It hands out copies.
    "GuardedClosure",
    // Each element enters once and leaves once.
    "JobQueue", "TimerQueue", "MessageRules",
  ]
  private static let locks: Set<String> = ["Guarded", "Monitor", "Mutex"]
  private static let typeKeywords: Set<String> = [
    "struct", "class", "enum", "actor", "protocol", "extension",
  ]

  private let sources: [SourceTokens]
  private var aliases: [String: [Alias]] = [:]

  init(in files: [SourceFile]) {
    self.sources = files.map(SourceTokens.init)
    for source in self.sources {
      for index in source.indices where source[index].text == "typealias" {
        let equalsSign = (source.content(ofBracketAt: index + 2)?.upperBound ?? index + 1) + 1
        let alias = Alias(
          source: source, owner: Self.owner(ofDeclarationAt: index, in: source),
          type: source.type(at: equalsSign + 1))
        self.aliases[source[index + 1].text, default: []].append(alias)
      }
    }
  }

  /// The containers that hold a bare closure, each as `path:line`.
  var findings: [String] {
    self.sources.flatMap { source in
      source.indices.filter { self.holdsClosure(containerAt: $0, in: source) }
        .map { "\(source.file):\(source[$0].line + 1)" }
    }
  }

  private func holdsClosure(containerAt index: Int, in source: SourceTokens) -> Bool {
    let name = source[index].text
    let next = source[index + 1]
    switch next.text {
    case "<" where next.isAttached && source[index].isName && !Self.safeContainers.contains(name):
      return source.content(ofBracketAt: index + 1).map { self.isClosure(type: $0, in: source) }
        ?? false
    case "(" where Self.locks.contains(name):
      return source.content(ofBracketAt: index + 1).map { self.isClosure(value: $0, in: source) }
        ?? false
    case "{" where Self.locks.contains(name):
      return !Self.typeKeywords.contains(source[index - 1].text)
    default:
      return false
    }
  }

  /// Whether a type is a function, or a tuple or optional with one.
  ///
  /// - Parameter visited: The aliases that led here, since one may name another type of its own name.
  private func isClosure(type: Range<Int>, in source: SourceTokens, visited: Set<String> = [])
    -> Bool
  {
    Self.outerIndices(of: type, in: source).contains { index in
      let name = source[index].text
      if name == "->" { return true }
      guard source[index + 1].text != ".", source[index + 1].text != ":" else { return false }
      return self.aliases(namedAt: index, in: source).contains { alias in
        let key = "\(alias.source.file) \(alias.type)"
        return !visited.contains(key)
          && self.isClosure(type: alias.type, in: alias.source, visited: visited.union([key]))
      }
    }
  }

  /// Whether an expression is a closure or the name of one, or a tuple or optional with either.
  private func isClosure(value: Range<Int>, in source: SourceTokens) -> Bool {
    Self.outerIndices(of: value, in: source).contains { index in
      switch source[index].text {
      case "{":
        return ["(", ",", ":", "?"].contains(source[index - 1].text)
      case "as":
        return self.isClosure(type: source.type(at: index + 1), in: source)
      case let name:
        let endsElement = [")", ","].contains(source[index + 1].text)
        return endsElement && self.declaresClosure(named: name, in: source)
      }
    }
  }

  /// Whether a file has a parameter or variable of this name that is a closure.
  private func declaresClosure(named name: String, in source: SourceTokens) -> Bool {
    source.indices.contains { index in
      guard source[index].text == name, source[index].isName else { return false }
      switch source[index + 1].text {
      case ":": return self.isClosure(type: source.type(at: index + 2), in: source)
      case "=": return source[index + 2].text == "{"
      default: return false
      }
    }
  }

  /// The aliases that a name may refer to.
  private func aliases(namedAt index: Int, in source: SourceTokens) -> [Alias] {
    guard let candidates = self.aliases[source[index].text] else { return [] }
    if source[index - 1].text == ".", source[index - 2].text != "Self" {
      let qualifier = Self.name(endingAt: index - 2, in: source)
      return candidates.filter { ($0.owner ?? $0.source.file.target) == qualifier }
    }
    let types = source.indices.flatMap { Self.typeNames(declaredAt: $0, in: source) }
    return candidates.filter { $0.owner.map(types.contains) ?? true }
  }

  /// The indices of a range, without the content of collections, generic arguments, calls and closures.
  private static func outerIndices(of range: Range<Int>, in source: SourceTokens) -> [Int] {
    var indices: [Int] = []
    var index = range.lowerBound
    while index < range.upperBound {
      indices.append(index)
      let isCall =
        source[index].isAttached && (source[index - 1].isName || source[index - 1].text == ">")
      let isTupleOrOptional =
        source[index].text == "(" && (!isCall || source[index - 1].text == "Optional")
      let content = isTupleOrOptional ? nil : source.content(ofBracketAt: index)
      index = (content?.upperBound ?? index) + 1
    }
    return indices
  }

  /// The name of a type that ends at this index, without its generic arguments.
  private static func name(endingAt end: Int, in source: SourceTokens) -> String {
    guard source[end].text == ">" else { return source[end].text }
    let bracket = (0..<end).last { source.content(ofBracketAt: $0)?.upperBound == end }
    return source[(bracket ?? 0) - 1].text
  }

  /// The innermost type around a declaration, found by the indentation that the formatter enforces.
  private static func owner(ofDeclarationAt index: Int, in source: SourceTokens) -> String? {
    var indentation = source.indentation(at: index)
    for earlier in (0..<index).reversed() where indentation > 0 {
      if source[earlier].text == "func" {
        indentation = min(indentation, source.indentation(at: earlier))
      } else if let name = Self.typeNames(declaredAt: earlier, in: source).last,
        source.indentation(at: earlier) < indentation
      {
        return name
      }
    }
    return nil
  }

  /// The parts of the name that follows a keyword such as `struct` or `extension`; none at another token.
  private static func typeNames(declaredAt index: Int, in source: SourceTokens) -> [String] {
    guard Self.typeKeywords.contains(source[index].text) else { return [] }
    var names = [source[index + 1].text]
    while source[index + 2 * names.count].text == "." {
      names.append(source[index + 2 * names.count + 1].text)
    }
    return names
  }
}
