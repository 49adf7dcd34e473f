import RaftPlatform
import Testing

@testable import RaftServing

@Suite("Pools of loopback ports")
struct PortPoolTests {
  @Test("Two pools share no port, although nothing listens and both use their ports again")
  func separation() throws {
    var pools: [PortPool] = [PortPool(), PortPool()]
    defer { for claim in pools.flatMap(\.claims) { close(claim) } }
    var taken: [[UInt16]] = [[], []]
    for _ in 0..<6000 {
      for index in pools.indices {
        let port: UInt16? = pools[index].take()
        taken[index].append(try #require(port))
      }
    }
    let sharedCount: Int = Set(taken[0]).intersection(taken[1]).count
    #expect(sharedCount == 0)
    for ports in taken {
      // A pool leaves three quarters of the ports to others, and repeats no recent one.
      #expect(Set(ports).count <= 5000)
      #expect(Set(ports.suffix(2000)).count == 2000)
    }
  }
}
