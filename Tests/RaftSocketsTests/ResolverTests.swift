import RaftConcurrency
import TestPace
import Testing

@testable import RaftSockets

@Suite("Slow names delay no others", .realTime, .timeLimit(.minutes(5)))
struct ResolverTests {
  /// A name server that denies the names beginning with "dead", but only while it is open.
  private final class Names: Sendable {
    private let state = Monitor((isOpen: false, asked: [String]()))

    var asked: [String] { self.state.withLock { $0.asked } }

    func set(isOpen: Bool) {
      self.state.withLock { $0.isOpen = isOpen }
      self.state.wake()
    }

    func lookUp(_ host: String) -> Resolver.Outcome {
      self.state.withLock { $0.asked.append(host) }
      guard host.hasPrefix("dead") else { return .success([.loopback(port: 0)]) }
      self.state.wait { $0.isOpen ? () : nil }
      return .failure(.unresolved(host: host, reason: "no such name"))
    }
  }

  private let names = Names()
  private let resolver: Resolver

  init() { self.resolver = Resolver(threadsMax: 8) { [names] in names.lookUp($0) } }

  private func ask(_ host: String, port: UInt16 = 1) throws
    -> (requestID: Resolver.RequestID, response: Promise<Resolver.Outcome>)
  {
    let response = Promise<Resolver.Outcome>()
    let address = try SocketAddress(host: host, port: port)
    return (self.resolver.resolve(address) { response.fulfill($0) }, response)
  }

  @Test("Thousands of requests for several slow names are one lookup each")
  func merged() async throws {
    let dead = try (0..<6000).map { try self.ask("dead\($0 % 6)", port: UInt16($0)).response }
    #expect(try await self.ask("alive", port: 7).response.value() == .success([.loopback(port: 7)]))
    self.names.set(isOpen: true)
    for (index, response) in dead.enumerated() {
      let error = SocketError.unresolved(host: "dead\(index % 6)", reason: "no such name")
      #expect(await response.value() == .failure(error))
    }
    #expect(self.names.asked.count == 7)
  }

  @Test("Names that have failed leave threads to the others, however many they are")
  func reserved() async throws {
    self.names.set(isOpen: true)
    for number in 0..<40 { _ = try await self.ask("dead\(number)").response.value() }
    self.names.set(isOpen: false)
    let dead = try (0..<40).map { try self.ask("dead\($0)").response }
    #expect(try await self.ask("alive").response.value() == .success([.loopback(port: 1)]))
    self.names.set(isOpen: true)
    for response in dead { #expect(await response.value() != nil) }
  }

  @Test("A cancelled request ends at once, and its name is not looked up if nobody else asks")
  func cancelled() async throws {
    let running = try (0..<8).map { try self.ask("dead\($0)") }
    let (sharing, dropped) = (try self.ask("dead0"), try self.ask("dropped"))
    for request in [sharing, dropped] {
      self.resolver.cancel(request.requestID)
      #expect(request.response.current == .failure(.cancelled))
    }
    let task = Task { try await self.resolver.resolve(SocketAddress(host: "dead1", port: 1)) }
    task.cancel()
    await #expect(throws: SocketError.cancelled) { try await task.value }
    self.names.set(isOpen: true)
    for request in running { #expect(await request.response.value() != .failure(.cancelled)) }
    _ = try await self.ask("alive").response.value()
    #expect(!self.names.asked.contains("dropped"))
  }
}
