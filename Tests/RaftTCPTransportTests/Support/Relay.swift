import RaftConcurrency
import RaftSockets
import TestPace

/// Passes bytes on to a server, and sees what connections come to.
final class Relay: Sendable {
  let address: String
  private let listener: Listener
  private let cuts = Guarded(0)
  /// An element for each connection that the server lets speak frames.
  private let upgrades: AsyncStream<Void>

  /// - Parameter cutAfter: After how many bytes to the server a connection is broken, if ever.
  init(to target: String, on loop: EventLoop, cutAfter: Int = .max) async throws {
    let target = try SocketAddress(parsing: target)
    let cuts = self.cuts
    let (upgrades, upgraded) = AsyncStream.makeStream(of: Void.self)
    self.upgrades = upgrades
    self.listener = try await Listener.bind(to: .loopback(port: 0), on: loop) { accepted in
      let near = AsyncConnection(accepted)
      Task {
        guard
          let far = try? await AsyncConnection.connect(to: target, on: loop, within: .generous)
        else { return await near.close() }
        let responses = Task {
          while let bytes = try await far.read() {
            if bytes.starts(with: "HTTP/1.1 101".utf8) { upgraded.yield() }
            try await near.write(bytes)
          }
        }
        var count = 0
        while let bytes = try? await near.read() {
          count += bytes.count
          if count > cutAfter {
            cuts.withLock { $0 += 1 }
            break
          }
          guard (try? await far.write(bytes)) != nil else { break }
        }
        await far.close()
        _ = await responses.result
        await near.close()
      }
    }
    self.address = String(describing: self.listener.address)
  }

  /// How many connections were broken.
  var cutCount: Int { self.cuts.withLock { $0 } }

  /// Waits for the next connection that comes to speak frames.
  func nextUpgrade() async {
    for await _ in self.upgrades { return }
  }
}
