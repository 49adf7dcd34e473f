import RaftCommandLine
import RaftPlatform
import RaftSimulator

/// `transcript`: runs scenarios that are written down, and compares what comes with what is
/// written.
struct TranscriptSubcommand: Equatable {
  var files: [String] = []
  /// What to run on; `nil` for everything that the file allows.
  var simulator: TranscriptSimulator?
  /// Whether files get the replies that came.
  var isRecording = false

  init(_ words: Arguments) {
    self.files = words.operands
    self.isRecording = words.has("record")
    if words.has("engines") != words.has("nodes") {
      self.simulator = words.has("nodes") ? .nodes : .engines
    }
  }

  /// Runs all files; returns the exit status.
  func run() -> Int32 {
    if isLinux { SimulatedExecutor.install() }
    var wrong = 0
    for file in self.files {
      guard let text = Self.read(file) else {
        Output.writeError("raft-sim: \(file) cannot be read\n")
        wrong += 1
        continue
      }
      do throws(TranscriptError) {
        if try !self.run(try Transcript(named: file, text: text), text) { wrong += 1 }
      } catch {
        Output.writeError("\(error)\n")
        wrong += 1
      }
    }
    Output.write("\(self.files.count) transcripts, \(wrong) wrong\n")
    return wrong == 0 ? 0 : 1
  }

  /// Runs one transcript; whether all went as written.
  private func run(
    _ transcript: Transcript, _ text: String
  ) throws(TranscriptError) -> Bool {
    var transcript = transcript
    var isRight = true
    for simulator in transcript.simulators where self.simulator ?? simulator == simulator {
      if simulator == .nodes { requireSimulatedNodes() }
      let report = transcript.play(on: simulator)
      // The first simulator's replies are what the second one must repeat.
      if self.isRecording, simulator == transcript.simulators[0], report.failure == nil {
        if report.recorded != text, !Output.write(report.recorded, toFile: transcript.name) {
          Output.writeError("raft-sim: \(transcript.name) cannot be written\n")
          isRight = false
        }
        transcript = try Transcript(named: transcript.name, text: report.recorded)
      } else if !report.isRight {
        Output.writeError("\(report)\n")
        isRight = false
      }
    }
    return isRight
  }

  private static func read(_ path: String) -> String? {
    guard let file = fopen(path, "r") else { return nil }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var piece = [UInt8](repeating: 0, count: 1 << 14)
    while true {
      let count = fread(&piece, 1, piece.count, file)
      guard count > 0 else { return String(decoding: bytes, as: UTF8.self) }
      bytes += piece[..<count]
    }
  }
}
