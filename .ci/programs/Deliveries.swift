// The hosts of check-dashboard. They write all the time, and the receiver of one group's effects is dead.
// While the file `slow` is in the directory, that group runs a slow query, and the last tenant a slow operation.
import Foundation
import RaftService

struct Deliveries: ReplicatedState {
  typealias Effect = String

  static let operations: Operations<Deliveries> = [
    "order": Order.self, "reprice": Reprice.self, "stock": Stock.self, "report": Report.self,
  ]
  var count = 0
}

struct Order: ReplicatedOperation {
  var notice: String?

  func apply(to deliveries: inout Deliveries, in step: Step<Deliveries>) {
    deliveries.count += 1
    guard let notice else { return }
    step.perform(notice, queue: "orders")
    step.schedule(Self(notice: nil), every: .seconds(3600), id: "hourly")
  }
}

struct Reprice: ReplicatedOperation {
  var argument = "confidential"

  func apply(to deliveries: inout Deliveries, in step: Step<Deliveries>) { usleep(400_000) }
}

struct Stock: ReplicatedQuery {
  func run(on deliveries: Deliveries) -> Int { deliveries.count }
}

struct Report: ReplicatedQuery {
  var argument = "confidential"

  func run(on deliveries: Deliveries) -> Int {
    sleep(8)
    return deliveries.count
  }
}

struct Rejection: Error, CustomStringConvertible {
  let description: String
}

@main struct Program {
  /// Usage: `PROGRAM PEERS ADDRESS DIRECTORY ZONE GROUP_COUNT GROUP EFFECT FAILURE`.
  ///
  /// The first peer creates the groups, and one more with an effect that fails.
  static func main() async throws {
    let words = CommandLine.arguments
    let (peers, directory) = (words[1].split(separator: ",").map(String.init), words[3])
    let names = (0..<Int(words[5])!).map { "tenant-\(String("\(100_000 + $0)".dropFirst()))" }
    let host = try await RaftHost(at: words[2], in: "\(directory)/\(words[4])", peers: peers) { _ in
      Deliveries()
    } configure: {
      ($0.server.allowsOperators, $0.server.zone) = (true, words[4])
      $0.server.slowCallThreshold = .milliseconds(300)
      $0.server.backups = BackupSchedule(in: "\(directory)/backups", every: .seconds(60))
    }
    host.runOnEachReplica { _, replica in
      try await replica.performEffects { _, _ in
        throw Rejection(description: words[8])
      }
    }
    try await host.runUntilTerminated {
      try await host.waitUntilReady(within: .seconds(120))
      try await withThrowingDiscardingTaskGroup { tasks in
        tasks.addTask {
          while true {
            let replica = try? await host.group(names[.random(in: 0..<min(4, names.count))])
            _ = try? await replica?.write(Order())
            _ = try? await replica?.read(Stock())
            try await Task.sleep(for: .milliseconds(20))
          }
        }
        guard words[2] == peers[0] else { return }
        tasks.addTask {
          while true {
            try await Task.sleep(for: .milliseconds(200))
            guard access("\(directory)/slow", F_OK) == 0 else { continue }
            _ = try? await host.group(names[names.count - 1]).write(Reprice())
            // The query blocks its thread, which should not be one of the few in the global pool.
            _ = try? await withTaskExecutorPreference(host.executor) {
              try await host.group(words[6]).read(Report())
            }
          }
        }
        for first in 0..<32 {
          tasks.addTask {
            for index in stride(from: first, to: names.count, by: 32) {
              try await host.createGroup(names[index], within: .seconds(300))
            }
          }
        }
        try await host.createGroup(words[6], within: .seconds(120))
        try await host.group(words[6])
          .write(Order(notice: words[7]), key: "notice", within: .seconds(60))
      }
    }
  }
}
