import Raft
import RaftConcurrency
import RaftJSON
import SensorFleetModel

extension FleetAPI {
  /// The extent of a status report.
  enum StatusDetail {
    /// The server's own state.
    case brief
    /// Also its shards and the configuration.
    case whole
  }

  /// Writes this server's state and, if asked for, its view of the fleet.
  func status(_ writer: inout JSONWriter, _ detail: StatusDetail) {
    let metrics = self.fleet.node.metrics
    let host = self.fleet.host
    let now = SteadyClock.now
    let (state, owned) = host.state.withLock { state in
      (state, state.shards.keys.filter { FleetHost.owns($0, state, at: now) }.sorted())
    }
    writer.object { writer in
      writer.member("server", self.fleet.id)
      writer.member("message_version", FleetNode.messageVersion)
      writer.member("machine_version", FleetMachine.version)
      writer.member("clock_ms", WallClock.now)
      writer.member("raft") { writer in
        writer.object { writer in
          writer.member("state", String(describing: metrics.state).lowercased())
          writer.member("term", String(describing: metrics.term))
          writer.member("leader", metrics.leader?.rawValue)
          writer.member("last", metrics.lastLogID?.index.rawValue)
          writer.member("committed", metrics.committed?.index.rawValue)
          writer.member("applied", metrics.applied?.index.rawValue)
        }
      }
      writer.member("index", state.index)
      writer.member("digest", String(state.configuration.digest, radix: 16))
      writer.member("owned", owned)
      writer.member("acknowledged_readings", state.acknowledgedCount)
      let tally = host.store.tally.withLock { $0 }
      writer.member("file_syncs", tally.syncs)
      writer.member("records_written", tally.recordsWritten)
      writer.member("is_disk_full", tally.isFull || metrics.isDiskShort)
      writer.member("clock_skew_ms", host.clockSkew)
      writer.member("cluster_time", self.fleet.clusterTime)
      writer.name("member_skews_ms")
      writer.object { writer in
        for skew in metrics.clockSkews {
          writer.member("\(skew.node)", 1000 * skew.offset.components.seconds)
        }
      }
      guard detail == .whole else { return }
      writer.member("shards") { writer in
        writer.array(state.shards.keys.sorted()) { writer, id in
          let shard = state.shards[id]
          writer.object { writer in
            writer.member("shard", id)
            writer.member("known_epoch", shard?.known ?? .zero)
            writer.member("last_record", shard?.last ?? 0)
            writer.member("is_primary", shard?.tenure != nil)
            writer.member("acknowledged", shard?.tenure?.acknowledged)
          }
        }
      }
      writer.member("configuration", state.configuration)
    }
  }
}

extension Metrics {
  /// Whether the disk has no room for commands in the log of the cluster.
  fileprivate var isDiskShort: Bool {
    if case .short? = self.storageTrouble { true } else { false }
  }
}
