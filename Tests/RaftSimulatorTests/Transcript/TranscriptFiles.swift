import RaftCommandLine
import RaftPlatform
import RaftSimulator

/// The transcripts beside the tests.
enum TranscriptFiles {
  /// Where they lie.
  static let directory =
    #filePath.split(separator: "/", omittingEmptySubsequences: false).dropLast(2).joined(
      separator: "/")
    + "/Transcripts"

  /// The names of all transcripts, without their ending.
  static let names: [String] = {
    guard let directory = opendir(Self.directory) else { return [] }
    defer { closedir(directory) }
    var names: [String] = []
    while let entry = readdir(directory) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) {
        $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      if name.hasSuffix(".transcript") { names.append(String(name.dropLast(11))) }
    }
    return names.sorted()
  }()

  static func path(_ name: String) -> String { "\(Self.directory)/\(name).transcript" }

  static func text(_ path: String) -> String? {
    FileContent.bytes(of: path).map { String(decoding: $0, as: UTF8.self) }
  }

  static func transcript(_ name: String) throws -> Transcript {
    try Transcript(named: "\(name).transcript", text: Self.text(Self.path(name)) ?? "")
  }

  /// Whether the replies that come are to be written down.
  static var isRecording: Bool { getenv("RECORD").map { String(cString: $0) } == "1" }
}
