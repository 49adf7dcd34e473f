import Raft
import RaftCoordination
import RaftSessions

/// A client's way to the servers: requests and responses are late, lost, and doubled.
final class ClientRoute: @unchecked Sendable {
  private let client: NodeClient
  private let record: CoordinationRecord
  private let clock: ClientClock
  /// Whether the client's process is gone, or nothing of it arrives.
  var isCut = false
  /// How many requests and copies of them are on their way, or without a response.
  private var copies = 0

  private var world: NodeWorld { self.client.simulation.world }

  init(of client: NodeClient, _ record: CoordinationRecord, _ clock: ClientClock) {
    self.client = client
    self.record = record
    self.clock = clock
  }

  /// A server that runs: this one if it does, otherwise any.
  private func server(_ id: NodeID?) -> NodeProcess? {
    let running = self.client.simulation.cluster.running
    return (running.first { $0.id == id } ?? self.world.pick(running))?.process
  }

  /// Whether a message is lost.
  private func loses() -> Bool {
    self.isCut || self.world.isChaotic && self.world.happens(60)
  }

  // MARK: Writes

  /// Writes a command at a server, and waits for the response.
  func write(
    _ command: SessionCommand<Coordination.Command>, to id: NodeID?
  ) async throws(WriteError) -> SessionResponse<Coordination.Response> {
    // The session may stop waiting for it.
    self.copies += 1
    defer { self.copies -= 1 }
    var writer = PayloadWriter()
    SessionMachine<Coordination>.encode(command, into: &writer)
    await self.clock.untilAwake()
    self.note("asks \(id.map { "n\($0)" } ?? "any server")", command)
    let isDoubled = !self.isCut && self.world.isChaotic && self.world.happens(150)
    if isDoubled { self.copy(writer.bytes) }
    guard !self.loses() else { throw await self.timeOut() }
    await self.world.sleep(for: self.world.draw(self.world.profile.networkDelay))
    let index: LogIndex
    do throws(WriteError) {
      guard let process = self.server(id) else { throw .notLeader(nil) }
      index = try await self.client.write(writer.bytes, at: process)
    } catch {
      await self.clock.untilAwake()
      // Whoever is rejected may still have a copy under way that is not.
      throw isDoubled ? .outcomeUnknown : error
    }
    guard !self.loses(), let response = self.record.response(at: index) else {
      throw await self.timeOut()
    }
    await self.clock.untilAwake()
    self.note("gets a response", response)
    return response
  }

  private func note(_ subcommand: String, _ value: Any) {
    self.world.note(
      .client, "client \(self.client.number) \(subcommand): \(ValueFormatter.brief(value))")
  }

  /// Another copy of a request comes to any server, at any time.
  private func copy(_ bytes: [UInt8]) {
    self.copies += 1
    self.world.coverage.requestsDoubled += 1
    let delay = self.world.draw(0...3_000_000_000 as ClosedRange<Int64>)
    Task {
      defer { self.copies -= 1 }
      await self.world.sleep(for: delay)
      guard let process = self.server(self.client.simulation.cluster.leader?.id) else { return }
      // Nobody waits for its response.
      _ = try? await self.client.write(bytes, at: process)
    }
  }

  /// Waits in vain for a response.
  private func timeOut() async -> WriteError {
    await self.clock.sleep(for: .nanoseconds(self.world.draw(10_000_000...400_000_000)))
    return .outcomeUnknown
  }

  /// Waits until no copy is under way any more.
  func untilQuiet() async {
    while self.copies > 0 { await self.world.sleep(for: 10_000_000) }
  }

  // MARK: Reads

  /// Asks any server.
  func ask(_ query: Coordination.Query) async throws -> Coordination.Answer {
    await self.clock.untilAwake()
    guard !self.loses(), let process = self.server(nil) else {
      _ = await self.timeOut()
      throw ReadError.notLeader(nil)
    }
    let response = try await process.node.read(query.consistency) {
      ($0.guest as? any CoordinationReplica)?.respond(query)
    }
    await process.host.untilAwake()
    await self.clock.untilAwake()
    guard let response, !process.isDead else { throw ReadError.notLeader(nil) }
    return response
  }
}
