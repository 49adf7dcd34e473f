import Weaving

/// Lets TLC judge traces of the engine's known mutants against the specification.
struct TraceHunt {
  private let workshop: Workshop
  /// The engine's mutants that `Mutants/unspecified.txt` does not list.
  private let names: [String]

  private static let seedsMax = 5000
  /// How many traces of one mutant TLC may accept before it counts as missed.
  private static let tracesMax = 20

  init(workshop: Workshop) throws(MutantError) {
    let ofEngine = workshop.known
      .filter { $0.edits.allSatisfy { $0.file.hasPrefix("Sources/RaftEngine/") } }.map(\.name)
    let outside = try Files.text(of: "\(workshop.root)/Mutants/unspecified.txt")
      .split(separator: "\n").filter { !$0.hasPrefix("#") }.map(String.init)
    for name in outside where !ofEngine.contains(name) {
      throw MutantError("Mutants/unspecified.txt: \(name) is not a known mutant of the engine")
    }
    self.workshop = workshop
    self.names = ofEngine.filter { !outside.contains($0) }
  }

  /// Whether TLC rejects a trace of each mutant, and accepts the unchanged engine with those seeds.
  func run(only: [String]) throws(MutantError) -> Bool {
    let names = only.isEmpty ? self.names : only
    var lastSeeds: [String: Int] = [:]
    var rejected: [String] = []
    for _ in 0..<Self.tracesMax {
      var traced: [String] = []
      for name in names where !rejected.contains(name) {
        if try self.writeTraces(of: name, after: &lastSeeds[name, default: 0]) {
          traced.append(name)
        }
      }
      for (name, verdict) in try self.rejections(of: traced, ending: "trace") {
        print(verdict)
        rejected.append(name)
      }
    }
    let unfounded = try self.rejections(of: rejected, ending: "unchanged")
    for (_, verdict) in unfounded { print(verdict) }
    for name in names where !rejected.contains(name) { print("\(name): NOT rejected") }
    print(
      "TLC rejects \(rejected.count) of \(names.count) mutants, "
        + "and the unchanged engine with \(unfounded.count) of their seeds")
    return rejected.count == names.count && unfounded.isEmpty
  }

  private func path(_ name: String) -> String { "\(self.workshop.directory)/traces/\(name)" }

  /// Searches the seeds after this one for a run to record; `false` if none is left.
  private func writeTraces(of name: String, after seed: inout Int) throws(MutantError) -> Bool {
    guard let index = self.workshop.known.firstIndex(where: { $0.name == name }) else {
      return false
    }
    let (trace, log) = (self.path("\(name).trace"), self.path("runner.txt"))
    try Files.write("", to: trace)
    // A mutant that ends the process is tried again with the next seed.
    while seed < Self.seedsMax {
      let words = ["trace", "\(index + 1)", "\(seed + 1)", "\(Self.seedsMax)", self.path(name)]
      let end = try Child.await(Child.start([self.workshop.runner] + words, outputTo: log)).end
      let line = try Files.text(of: log).split(separator: "\n").last { $0.hasPrefix("seed ") }
      guard end != .exited(64), let last = line.flatMap({ Int($0.dropFirst(5)) }) else {
        throw MutantError("the runner cannot write traces; see \(log)")
      }
      seed = last
      if try Files.text(of: trace).isEmpty { continue }
      Hunt.say("\(name): recorded seed \(seed)")
      return true
    }
    return false
  }

  /// The mutants whose traces TLC rejects; a failure of TLC is an error, and never a rejection.
  private func rejections(
    of names: [String], ending: String
  ) throws(MutantError) -> [(name: String, verdict: Substring)] {
    guard !names.isEmpty else { return [] }
    let log = self.path("verdicts.txt")
    let words =
      ["\(self.workshop.root)/.ci/check-traces"] + names.map { self.path("\($0).\(ending)") }
    let end = try Child.await(Child.start(words, outputTo: log)).end
    guard end == .exited(0) || end == .exited(1) else { throw MutantError("TLC fails; see \(log)") }
    let lines = try Files.text(of: log).split(separator: "\n")
    return names.compactMap { name in
      lines.first { $0.hasPrefix("\(name).") && $0.contains(": rejected at ") }.map { (name, $0) }
    }
  }
}
