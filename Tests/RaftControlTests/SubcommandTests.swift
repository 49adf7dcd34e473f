import Raft
import RaftCommandLine
import RaftFileStore
import RaftJSON
import Testing

@testable import raftctl

@Suite("raftctl shows what a directory holds, and reports corruption in its exit status")
struct SubcommandTests {
  private static let payloads: [[UInt8]] =
    [Array("set a=1".utf8), [0, 1, 255], [], Array("größe".utf8)]
    + (0..<8).map { _ in [UInt8](repeating: 120, count: 400) }

  private static func report(_ words: String...) async throws -> Report {
    try await Invocation(words).perform()
  }

  private static func json(_ words: String...) async throws -> JSON {
    try await JSON(parsing: Invocation(words + ["--format", "json"]).perform().output)
  }

  @Test("A log is shown with its owner, its vote, its entries and its files")
  func inspects() async throws {
    try await DirectoryUnderTest.with(Self.payloads) { directory in
      let table = try await Self.report("log", "inspect", directory.path)
      #expect(table.code == .done)
      for text in ["node 3", "T2-N3", "entries     13 entries: 0 to 12", "sealed", "active"] {
        #expect(table.output.contains(text), "\(text) in \(table.output)")
      }
      let json = try await Self.json("log", "inspect", directory.path)
      #expect(json["sound"] == true)
      #expect(json["node_id"] == 3)
      #expect(json["last_log_id"]?["index"] == 12)
      #expect(json["first_index"] == 0)
      #expect(json["snapshot"]?["index"] == 0)
      #expect(json["membership"]?["configs"]?[0]?[0] == 3)
      #expect(json["files"]?[0]?["first_index"] == 0)
    }
  }

  @Test("A sound log is verified with status 0, a corrupt one with file, offset and status 1")
  func verifies() async throws {
    try await DirectoryUnderTest.with(Self.payloads) { directory in
      let sound = try await Self.report("log", "verify", directory.path)
      #expect(sound.code == .done && sound.output.hasPrefix("sound: "))
      let path = try directory.segments[0]
      try directory.flip(at: 128 + 64 + 70, in: path)
      let corrupt = try await Self.report("log", "verify", directory.path)
      #expect(corrupt.code == .failed)
      #expect(corrupt.output.contains("CORRUPT \(path), byte 192: "))
      #expect(corrupt.output.contains(StoreDamage.advice))
      let json = try await Self.json("log", "verify", directory.path)
      #expect(json["sound"] == false)
      #expect(json["damage"]?[0]?["path"] == JSON.string(path))
      #expect(json["damage"]?[0]?["offset"] == 192)
    }
  }

  @Test("Entries are printed as text where they are text, else in digits")
  func dumps() async throws {
    try await DirectoryUnderTest.with(Self.payloads) { directory in
      let table = try self.dump("log", "dump", directory.path, "--limit", "6", "--bytes", "6")
      #expect(table.report.note == "more entries follow: continue with --from 6")
      let lines = table.text.split(separator: "\n")
      #expect(lines.count == 7)
      #expect(lines[1].contains("membership"))
      #expect(lines[2].hasSuffix("7  \"set a=\"…"))
      #expect(lines[3].hasSuffix("3  0001ff"))
      #expect(lines[4].hasSuffix("0"))
      // The sixth byte lies within a letter.
      #expect(lines[5].hasSuffix("7  \"größ\"…"))
      let json = try self.dump(
        "log", "dump", directory.path, "--from", "1", "--through", "5", "--format", "json")
      let values = try json.text.split(separator: "\n").map { try JSON(parsing: String($0)) }
      #expect(values.count == 5)
      #expect(values[0]["text"] == "set a=1")
      #expect(values[1]["hex"] == "0001ff")
      #expect(values[4]["bytes"] == 400)
      #expect(values.map { $0["log_id"]?["index"] } == [1, 2, 3, 4, 5])
    }
  }

  @Test("Entries that are not there are rejected, and corrupt ones reported with where to go on")
  func dumpsWhatIsThere() async throws {
    try await DirectoryUnderTest.with(Self.payloads) { directory in
      #expect { try self.dump("log", "dump", directory.path, "--from", "99") } throws: {
        ($0 as? Failure)?.code == .noMatch
      }
      // The first entry's record, behind a seal, the cluster and the vote.
      try directory.flip(at: 128 + 64 + 88 + 88 + 70, in: try directory.segments[0])
      let view = try FileStoreView.open(directory: directory.path)
      let next = try #require(view.log.segments[1].entries?.lowerBound)
      view.close()
      #expect { try self.dump("log", "dump", directory.path) } throws: {
        guard let failure = $0 as? Failure else { return false }
        return failure.code == .failed && failure.message.hasSuffix("continue with --from \(next)")
      }
      let rest = try self.dump("log", "dump", directory.path, "--from", "\(next)")
      #expect(rest.text.split(separator: "\n").count == 1 + 13 - Int(next.rawValue))
    }
  }

  private func dump(_ words: String...) throws -> (text: String, report: Report) {
    guard case .dumpLog(let options) = try Invocation(words) else { return ("", Report()) }
    var text = ""
    let report = try DumpSubcommand(options: options) { text += $0 }.dump()
    return (text, report)
  }

  @Test("Snapshots are shown, and corrupt content is reported when it is read")
  func inspectsSnapshots() async throws {
    try await DirectoryUnderTest.with([]) { directory in
      let sound = try await Self.report("snapshot", "inspect", directory.path, "--content")
      #expect(sound.code == .done && sound.output.contains("T2-N3.0  sound"))
      let path = "\(directory.path)/snapshots/00000000000000000001.snapshot"
      let json = try await Self.json("snapshot", "inspect", directory.path)
      #expect(json[0]?["path"] == JSON.string(path))
      #expect(json[0]?["content_bytes"] == 3)
      let size = try #require(json[0]?["bytes"])
      guard case .number(let number) = size, let end = number.integer(as: Int.self) else {
        Issue.record("\(size)")
        return
      }
      // The last byte of the content, before the 48 of the end.
      try directory.flip(at: end - 49, in: path)
      #expect(try await Self.report("snapshot", "inspect", directory.path).code == .done)
      let corrupt = try await Self.report("snapshot", "inspect", directory.path, "--content")
      #expect(corrupt.code == .failed && corrupt.output.contains("CORRUPT \(path), byte "))
    }
  }

  @Test("A directory that cannot be used is reported, with status 2")
  func rejectsDirectories() async throws {
    try await DirectoryUnderTest.with([]) { directory in
      let store = try await FileStore.open(directory: directory.path, node: 3)
      await #expect { try await Self.report("log", "inspect", directory.path) } throws: {
        guard let failure = $0 as? Failure else { return false }
        return failure.code == .unusable && failure.message.contains("uses the store in")
      }
      await store.close()
      await #expect { try await Self.report("log", "inspect", directory.path + "/log") } throws: {
        ($0 as? Failure)?.code == .unusable
      }
    }
  }
}
