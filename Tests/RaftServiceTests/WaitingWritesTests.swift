import Raft
import RaftConcurrency
import RaftEngine
import TestPace
import Testing

@testable import RaftCluster

@Suite("The batches of an outbox")
struct WaitingWritesTests {
  /// Each call has the commands from 100 times its ID on, and each command is its own response.
  private static func call(_ id: UInt64, count: Int, padding: Int) -> EncodedCall {
    let payloads = (0..<UInt64(count)).map { offset in
      var writer = PayloadWriter()
      WriteEnvelope().write(to: &writer)
      writer.write(100 * id + offset)
      writer.write(repeatElement(0, count: padding))
      return writer.bytes
    }
    return EncodedCall(entries: EncodedEntries(payloads))
  }

  @Test(
    "Through rejections, new leaders and timeouts, commands are applied at most once and in order",
    arguments: 1...TestDepth.count(30, sample: 2) as ClosedRange<UInt64>)
  func random(seed: UInt64) async throws {
    var random = SeededGenerator(seed: seed)
    let (stream, parked) = AsyncStream<UnsafeContinuation<Outbox.Outcome, Never>>.makeStream()
    var (writers, writes) = (stream.makeAsyncIterator(), WaitingWrites())
    var calls: [(task: Task<Outbox.Outcome, Never>, commands: [UInt64])] = []
    // What has been sent to the leader, and can still be applied.
    var log: [(batch: UInt64, serial: UInt64, command: UInt64)] = []
    var (applied, number, term) = ([UInt64](), UInt64(0), UInt64(1))
    for step in 0..<200 {
      let (now, leader) = (Instant(nanoseconds: Int64(step)), LeaderID(term: Term(term), node: 1))
      switch Int.random(in: 0..<12, using: &random) {
      case 0...3:
        let (id, count) = (UInt64(calls.count), Int.random(in: 1...3, using: &random))
        let call = Self.call(id, count: count, padding: step % 7 == 0 ? 100_000 : 0)
        let task = Task { await withUnsafeContinuation { parked.yield($0) } }
        let deadline = now.advanced(byNanoseconds: .random(in: 1...150, using: &random))
        let writer = try #require(await writers.next())
        writes.add(
          WaitingWrite(call, id: id, deadline: deadline, writer: .task(writer)), call.entries)
        calls.append((task, (0..<UInt64(count)).map { 100 * id + $0 }))
      case 4...5:
        number += 1
        let sent = writes.send(as: number, to: leader, bytesMax: step % 2 == 0 ? 150 : .max)
        for payload in sent?.envelopes.payloads ?? [] {
          var reader = PayloadReader(payload)
          log.append(try (number, WriteEnvelope(from: &reader).serial, reader.read()))
        }
      case 6...8:
        for entry in log.prefix(3) {
          var outcome = Outbox.Outcome.applied(entry.command)
          writes.complete(entry.serial, with: &outcome)?.resume(returning: outcome)
          applied.append(entry.command)
        }
        log.removeFirst(min(3, log.count))
      case 9:
        guard let batch = log.last?.batch, batch != log.first?.batch else { continue }
        log.removeAll { $0.batch == batch }
        let kind = [ClusterError.Kind.unavailable, .invalid, .overloaded][step % 3]
        _ = writes.reject(batch, with: ClusterError(kind, "rejected"))
      case 10:
        (log, term) = ([], term + 1)
        writes.requeueBatches(before: LeaderID(term: Term(term), node: 1))
      default: writes.expire(at: now, cancelled: [], by: now, "timeout")
      }
    }
    writes.fail { ClusterError(givingUp: "the end", isSent: $1) }
    #expect(writes.count == 0 && writes.queuedCount == 0 && writes.byteCount == 0)
    var responseCount = 0
    for (task, commands) in calls {
      let own = (applied + log.map(\.command)).filter(commands.contains)
      #expect(commands.starts(with: own))
      do {
        let responses = try ResponseCoder<UInt64>.make().responses(in: await task.value)
        #expect(responses == commands && own == commands)
        responseCount += 1
      } catch {
        #expect(error.mayHaveTakenEffect || own.isEmpty, "\(error)")
      }
    }
    #expect(responseCount > 0)
  }
}

extension EncodedEntries {
  var payloads: [[UInt8]] { (0..<self.count).map { self[$0].bytes } }
}
