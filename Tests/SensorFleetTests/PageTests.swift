import RaftCommandLine
import RaftPlatform
import RaftServing
import TestPace
import Testing

@testable import sensor_fleet

@Suite("The page in a browser", .realTime, .serialized, .timeLimit(.minutes(5)))
struct PageTests {
  /// A browser, where there is one.
  private static let browser: String? = {
    let paths: [String] = ["/usr/bin/chromium", "/usr/bin/chromium-browser"]
    return paths.first { access($0, X_OK) == 0 }
  }()

  /// The elements of the page, after its scripts have run for a while.
  private static func elements(
    of address: String, in directory: String
  ) async throws -> String {
    let child = try await ChildProcess.start(
      try #require(Self.browser),
      [
        "--headless", "--no-sandbox", "--disable-gpu", "--virtual-time-budget=2500",
        "--user-data-dir=\(directory)/browser", "--dump-dom", "http://\(address)",
      ], standardError: "\(directory)/browser-errors")
    let ending = await child.end(within: .generous)
    if ending == nil { child.signal(SIGKILL) }
    #expect(ending == .exited(0))
    return child.output
  }

  @Test("It shows the servers, the shards and their changes", .enabled(if: browser != nil))
  func fleet() async throws {
    try await RigFixture.withFleet(servers: 2, shards: 3, replicas: 2) { rig, directory in
      let page = try await Self.elements(of: "\(rig.all[1].api)/", in: directory)
      for server in rig.all { #expect(page.contains(">\(server.api)</td>")) }
      // With two votes, both are needed.
      #expect(
        page.contains(
          "<div id=\"risks\" class=\"some\"><div>no server with a vote may fail: 2 of 2"))
      #expect(page.contains("<div>Nothing is moving.</div>"))
      #expect(page.contains("leader\">leader</td>"))
      #expect(page.contains("follower\">follower</td>"))
      for shard in 0..<3 { #expect(page.contains("<b>shard \(shard)</b><small> epoch 1</small>")) }
      #expect(page.contains("3 shards: all are complete."))
      #expect(page.contains("shard 2 epoch 1: "))
      #expect(page.contains("There are no readings yet."))
      #expect(page.contains("<span id=\"problem\" class=\"gone\"></span>"))
    }
  }

  @Test(
    "A link shows what a device measured, and no name becomes a part of the page",
    .enabled(if: browser != nil))
  func device() async throws {
    try await RigFixture.withFleet(servers: 1, shards: 2, replicas: 1) { rig, directory in
      let device = "<img src=x> & K\u{FC}che"
      // More than are shown one by one, and a gap of a day.
      let readings = (0..<1500).map { (number: Int) -> Reading in
        let second = Int64(number + number / 750 * 86_400)
        return Reading(
          device, at: 1_700_000_000_000 + second * 1000,
          ["<b>t</b>": Double(number % 100), "on": 1])
      }
      #expect(try await rig.client.store(readings).missing.isEmpty)
      let address = "\(rig.all[0].api)/"
      let list = try await Self.elements(of: address, in: directory)
      #expect(list.contains("<b>&lt;img src=x&gt; &amp; K\u{FC}che</b><small>"))
      let page = try await Self.elements(
        of: "\(address)#device=\(device.percentEncoded)&span=all", in: directory)
      #expect(page.contains("<b>&lt;b&gt;t&lt;/b&gt;</b><span>latest 99</span>"))
      #expect(page.contains("<b>on</b><span>latest 1</span>"))
      #expect(page.contains(" Nov 2023"))
      #expect(page.contains("Each point is the mean of 5 minutes"))
      // One line before the gap and one behind it, for each value.
      #expect(page.split(separator: "class=\"curve\"").count == 5)
      #expect(!page.contains("<img"))
      let none = try await Self.elements(of: "\(address)#device=nobody", in: directory)
      #expect(none.contains("There is no reading of 'nobody'."))
    }
  }
}
