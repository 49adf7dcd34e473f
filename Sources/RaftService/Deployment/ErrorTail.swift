import RaftPlatform

/// The last kibibyte of a program's standard error, with possible secrets removed so that it can be
/// logged.
///
/// Programs repeat their arguments in error messages, and any argument may hold a secret. Every
/// argument is therefore hidden, and so is every piece of one, except for option names and plain
/// lowercase words within a longer argument. More bytes are kept than shown, so that a secret is
/// still recognized if the shown part begins in its middle.
struct ErrorTail: Sendable {
  private static let shownCount: Int = 1024
  /// The length below which a text is not hidden, since it would match all over a message.
  private static let secretLengthMin: Int = 4
  /// The bytes that separate values in options, addresses and scripts.
  private static let separators: [UInt8] = Array(" \t\n=,:@&?;'\"".utf8)

  private let secrets: [[UInt8]]
  private let keptCount: Int
  private var bytes: [UInt8] = []

  init(hiding arguments: [String]) {
    self.secrets = arguments.flatMap { Self.secrets(in: Array($0.utf8)) }
      .filter { $0.count >= Self.secretLengthMin }
    self.keptCount = Self.shownCount + (self.secrets.map(\.count).max() ?? 0)
  }

  /// Returns the texts to hide for one argument: the argument itself and its pieces.
  private static func secrets(in argument: [UInt8]) -> [[UInt8]] {
    let pieces: [ArraySlice<UInt8>] = argument.split(whereSeparator: Self.separators.contains)
    var secrets: [[UInt8]] = pieces.count > 1 || !Self.isOption(argument[...]) ? [argument] : []
    var followsOption: Bool = false
    for piece in pieces {
      let beginsWord: Bool =
        piece.startIndex == 0 || argument[piece.startIndex - 1] <= UInt8(ascii: " ")
      let isOption: Bool = beginsWord && Self.isOption(piece)
      let isPlainWord: Bool = beginsWord && !followsOption && piece.allSatisfy(Self.isLowercase)
      if !isOption, !isPlainWord { secrets.append(Array(piece)) }
      // A short option can have its value attached, as in `-psecret`.
      if piece.starts(with: "-".utf8), !piece.starts(with: "--".utf8) {
        secrets.append(Array(piece.dropFirst(2)))
      }
      followsOption = isOption
    }
    return secrets
  }

  /// Whether a word is `-x` or `--name`, without a value.
  private static func isOption(_ word: ArraySlice<UInt8>) -> Bool {
    word.starts(with: (word.count == 2 ? "-" : "--").utf8) && !word.contains(UInt8(ascii: "="))
  }

  private static func isLowercase(_ byte: UInt8) -> Bool {
    (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
  }

  mutating func append(_ more: ArraySlice<UInt8>) {
    self.bytes += more.suffix(self.keptCount)
    self.bytes.removeFirst(max(0, self.bytes.count - self.keptCount))
  }

  /// The output as one printable line, with `***` for each hidden part.
  var text: String {
    var isHidden: [Bool] = Array(repeating: false, count: self.bytes.count)
    for secret in self.secrets {
      for start in self.bytes.indices where self.bytes[start...].starts(with: secret) {
        for index in start..<start + secret.count { isHidden[index] = true }
      }
    }
    let first: Int = max(0, self.bytes.count - Self.shownCount)
    var shown: [UInt8] = []
    for index in first..<self.bytes.count {
      if !isHidden[index] {
        shown.append(self.bytes[index])
      } else if index == first || !isHidden[index - 1] {
        shown += "***".utf8
      }
    }
    let lines: [Substring] = String(decoding: shown, as: UTF8.self).split(
      whereSeparator: \.isNewline)
    return (first > 0 ? "…" : "") + TerminalText.printable(lines.joined(separator: " | "))
  }
}
