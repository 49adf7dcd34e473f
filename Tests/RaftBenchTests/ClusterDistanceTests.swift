import RaftCommandLine
import Testing

@testable import raft_bench

@Suite("Servers at a distance, and etcd over gRPC")
struct ClusterDistanceTests {
  private static func options(_ line: String) throws -> ClusterOptions {
    let words = line.split(separator: " ").map(String.init)
    let arguments = try Arguments(words, for: "cluster", .cluster)
    return try ClusterOptions(#require(arguments))
  }

  @Test(
    "Options that cannot be measured are rejected",
    arguments: [
      "--round-trip 0", "--round-trip 5,", "--jitter 1", "--overload 1 --round-trip 1,2",
      "--overload 1 --pause 1", "--etcd-api grpc --reads 50", "--etcd-api grpc --pause 1",
    ])
  func rejections(_ line: String) {
    #expect(throws: UsageError.self) { try Self.options(line) }
  }

  @Test(
    "A load that h2load cannot make goes to the gateway",
    arguments: [("--reads 50", true), ("--pause 1", true), ("--reads 100", false), ("", false)])
  func gateway(_ line: String, isNeeded: Bool) throws {
    #expect(try Self.options(line).etcdAPI == (isNeeded ? .gateway : nil))
  }

  @Test("Calls that fail with HTTP status 200 are errors, like reset streams and other statuses")
  func tally() {
    var tally = GRPCLoad.Tally()
    for line in ["1\t200\t7\n", "2\t200\t7\n", "3\t200\t7\n", "4\t-1\t9\n", "5\t503\t9\n"] {
      tally.add(call: line)
    }
    for header in [":status: 200", "grpc-status: 0", "grpc-status: 14", "grpc-message: no"] {
      tally.add(header: "[stream_id=1] \(header)\n")
    }
    #expect(tally.outcome.operations == 2 && tally.outcome.errors == 3)
    #expect((6900...7100).contains(tally.outcome.latencies.latency(0.99)))
  }

  @Test("A message has its length and that of its value; streams add up to the clients")
  func messages() {
    let key: [UInt8] = [0x0A, 6, 0, 0, 0, 0, 0, 0]
    #expect(GRPCLoad.message(valueBytes: nil) == [0, 0, 0, 0, 8] + key)
    let put = GRPCLoad.message(valueBytes: 300)
    let head: [UInt8] = [0, 0, 0, 1, 55] + key + [0x12, 0xAC, 2]
    #expect(put.starts(with: head) && put.count == head.count + 300)
    #expect(
      (1...20).allSatisfy { GRPCLoad.spread($0).connections * GRPCLoad.spread($0).streams == $0 })
  }

  @Test(
    "A report has latencies in round trips, all errors, the way to etcd and its version",
    arguments: [(true, "gRPC"), (false, "JSON gateway")])
  func report(usesGRPC: Bool, api: String) throws {
    let options = try Self.options("--round-trip 20,10 --clients 8 --value-bytes 16k")
    var report = ClusterReport(options: options, systems: options.systems, usesGRPC: usesGRPC)
    report.versions["etcd"] = "3.4.23"
    for roundTrip in options.roundTrips {
      for (system, errors) in [(ServerSystem.raftKV, 0), (.etcd, 0), (.etcd, 4), (.etcd, 0)] {
        var outcome = ClientLoad.Outcome(
          operations: 500, errors: errors, nanoseconds: 1_000_000_000)
        outcome.latencies.add(30_015_488)
        report.add(outcome, processorTime: 0, of: system, clients: 8, roundTrip: roundTrip)
      }
    }
    let row =
      #""errors":4.0,"api":"\#(api)","megabytesPerSecond":8.0,"roundTripMilliseconds":20,"#
      + #""p50RoundTrips":1.501,"#
    #expect(report.json.contains(row) && report.json.contains(#""versions":{"etcd":"3.4.23"}"#))
    for text in [report.text, Chart.svg(report.charts)] {
      #expect(text.contains("etcd (\(api))") && text.contains("etcd 3.4.23"))
    }
    #expect(report.charts[0].curves[0].values.map { Int($0 * 10) } == [30, 15])
    #expect(report.charts[1].curves.map(\.values) == [[500, 500], [500, 500]])
  }

  @Test("A chart draws all its curves, however many there are")
  func curves() {
    let curves = (1...8).map { Chart.Curve(name: "curve \($0)", values: [1, 2]) }
    let svg = Chart.svg([Chart(title: "", axis: "", labels: ["a", "b"], curves: curves)])
    #expect(curves.allSatisfy { svg.contains($0.name) })
  }
}
