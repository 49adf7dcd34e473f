import CFuzzing
import FoundationEssentials
import RaftPlatform

@testable import RaftCodec

/// Runs libFuzzer with one decoder.
///
/// `fuzz DECODER PATH [OPTION…]` starts libFuzzer with these options. If the path is a directory,
/// it gets what our own encoder makes, and what the fuzzer finds; a file is tried alone. With
/// `planted` before the name, the codec believes the numbers of elements that it reads. `fuzz`
/// alone names the decoders.
@main
enum Main {
  nonisolated(unsafe) private static var decoder = Decoder.all[0]

  static func main() throws {
    var words = CommandLine.arguments.dropFirst()
    if words.first == "planted" {
      PlantedFault.isOn = true
      words.removeFirst()
    }
    guard let name = words.popFirst(), let path = words.popFirst() else {
      for decoder in Decoder.all { print(decoder.name) }
      return
    }
    guard let decoder = Decoder.all.first(where: { $0.name == name }) else {
      fatalError("no decoder is called \(name)")
    }
    self.decoder = decoder
    if URL(filePath: path, directoryHint: .checkFileSystem).hasDirectoryPath {
      for (index, bytes) in decoder.corpus().enumerated() {
        guard decoder.accepts(bytes) else { fatalError("\(name) rejects its own \(bytes)") }
        try Data(bytes).write(to: URL(filePath: "\(path)/own-\(index)"))
      }
    }
    var arguments = ([CommandLine.arguments[0]] + words + [path]).map { strdup($0) } + [nil]
    arguments.withUnsafeMutableBufferPointer { buffer in
      var count = CInt(buffer.count - 1)
      var start = buffer.baseAddress
      _ = LLVMFuzzerRunDriver(&count, &start) { start, count in
        Main.check(Array(UnsafeBufferPointer(start: start, count: count)))
        return 0
      }
    }
  }

  private static func check(_ bytes: [UInt8]) {
    fuzzing_begin_measure()
    _ = self.decoder.accepts(bytes)
    let taken = fuzzing_end_measure()
    guard taken <= self.decoder.memoryMax else {
      fatalError("\(self.decoder.name): \(bytes.count) bytes make it take \(taken)")
    }
  }
}
