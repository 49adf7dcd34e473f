import RaftFileStore
import RaftService

/// Settings with which every cache and every log reaches its bound within a few rounds.
///
/// With the defaults they would fill for millions of writes, which no count could distinguish from
/// a leak. The simulated disks are on the heap, so the files must be small too.
enum SmallLimits {
  static let keyLifetime: Duration = .seconds(1)

  /// It has no seals and no scrubbing, which run on the real clock.
  static let store = FileStoreConfiguration(
    segmentSize: 4096, segmentAllocation: .asWritten, reserveSize: 0, tailSize: 1024,
    snapshotCount: 1, sealDelay: nil, scrubRate: nil)

  static func apply(to options: inout ServerOptions) {
    options.keyLifetime = Self.keyLifetime
    options.keyRetention = Self.keyLifetime
    options.eventBytesMax = 512
    options.logger = .discarding
    Self.apply(to: &options.configuration)
  }

  static func apply(to configuration: inout Configuration) {
    configuration.snapshotAfter = 32
    configuration.entriesKept = 0
    configuration.entriesKeptForPeers = 32
    configuration.tailBytesMax = 1024
    configuration.digestInterval = 1
  }
}

extension NodeLogger {
  /// Lets each record be made, and keeps none; a test cluster would keep them all.
  static var discarding: Self { NodeLogger { _ in } }
}
