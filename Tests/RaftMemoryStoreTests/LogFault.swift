/// A way in which a log store may break its contract.
enum LogFault: String, CaseIterable, Sendable {
  // What it says when it is opened.
  case bornWithVote
  case constantIncarnation
  case otherIncarnationWhenReopened
  case forgetsVote
  case keepsFirstVote
  case forgetsGeneration
  case forgetsWatermark
  case watermarkRunsAhead
  case forgetsPurgedPosition
  case forgetsEndOfEmptyLog
  case purgeForgetsVote
  case truncationIsUndoneByReopening
  case purgeIsUndoneByReopening

  // Which entries a read gives.
  case missingIsEmpty
  case emptyRangeIsMissing
  case readsLagBehind
  case readsAreCached
  case readsPastTheRange
  case rangeMustBeWhole
  case skipsAnEntryBetweenChunks
  case storesTheWholeChunk
  case limitGivesNothing
  case ignoresTheLimit

  // What truncation and purging leave.
  case truncatesOneTooMany
  case truncatesOneTooFew
  case truncationIsIgnored
  case truncationAfterNothingIsIgnored
  case truncationAfterNothingForgetsPurge
  case truncationBeyondTheEndEmpties
  case oldEntriesHideNewOnes
  case purgesOneTooFew
  case purgesOneTooMany
  case purgeBeyondTheEndIsIgnored
  case indicesOf32Bits

  // What entries look like.
  case payloadsOfSevenBits
  case emptyPayloadsVanish
  case payloadsOfAtMostOneMegabyte
  case kindsBecomeCommands
  case timestampsInMilliseconds
  case leadersOf32Bits
  case membershipsLoseMetadata
  case membershipsLoseLeavingRule

  case losesLastEntryWhenReopened
  case keepsFirstCluster

  // What it says of its writes.
  case votesAreNeverReported
  case adoptionIsNeverReported
  case nothingIsEverReported
  case failsAfterTruncation
  case reportsTwice
  case reportsWhatItReturned

  // What reads give behind truncations and purges.
  case readsOutliveTruncations
  case purgedReadsBeginLater
  case payloadsEndAtAZero

  // What a power cut leaves.
  case reportsBeforeDurable
  case votesAreLostByPowerCuts
  case votesOvertakeEntries
  case clustersAreLostByPowerCuts
  case lastEntryIsLostByPowerCuts
  case holesAfterPowerCuts
  case tornEntriesAfterPowerCuts
  case truncationsAreUndoneByPowerCuts
  case purgesTakeTheVoteByPowerCuts
  case purgedPositionIsLostByPowerCuts
  case otherIncarnationAfterPowerCuts
  case syncsOnlyItsOwnWrites

  // What it does when its device fails.
  case failuresAreNotReported
  case failuresAreReportedAsDone
  case failuresOfTruncationsAreForgotten
  case failuresOfPurgesAreForgotten
  case goesOnAfterFailures

  // What it does when its data is corrupt.
  case corruptionIsTakenForAnEnd
  case corruptionIsHandedOut

  /// A case that must find the fault.
  var finder: String {
    switch self {
    case .bornWithVote: "A fresh log store holds nothing but its incarnation"
    case .constantIncarnation: "Every fresh log store is another incarnation"
    case .otherIncarnationWhenReopened:
      "A store without writes is the same incarnation when it is opened again"
    case .forgetsVote: "A saved vote is there after reopening"
    case .keepsFirstVote: "The last of several votes is there after reopening"
    case .forgetsGeneration: "The cluster is there after reopening, with its generation"
    case .forgetsWatermark: "A commit mark noted before a write is there after reopening"
    case .watermarkRunsAhead:
      "A commit mark without a later write is there, or an earlier one"
    case .forgetsPurgedPosition: "A log purged through its first entry states both ends"
    case .forgetsEndOfEmptyLog: "A log purged through its end states that end twice"
    case .purgeForgetsVote:
      "Vote, cluster and commit mark survive the purge of entries around them"
    case .truncationIsUndoneByReopening:
      "Entries that were cut off do not come back by reopening"
    case .purgeIsUndoneByReopening: "Entries that were purged do not come back by reopening"
    case .missingIsEmpty: "A read that begins after the end fails with kind missing"
    case .emptyRangeIsMissing:
      "A read of a range that ends before it begins gives nothing"
    case .readsLagBehind: "An appended entry is readable as soon as the call returns"
    case .readsAreCached: "An entry appended after a read is in the next read"
    case .readsPastTheRange: "A read gives the entries of its range and no others"
    case .rangeMustBeWhole: "A read beyond the end returns the entries that exist"
    case .skipsAnEntryBetweenChunks:
      "A read may span entries of several appends"
    case .storesTheWholeChunk:
      "Of a slice only its own entries are stored, not its whole chunk"
    case .limitGivesNothing:
      "A limited read returns at least the first entry"
    case .ignoresTheLimit: "A limited read stops within a chunk"
    case .truncatesOneTooMany: "Truncation after the last entry removes nothing"
    case .truncatesOneTooFew: "Truncation keeps the entry it names and none after it"
    case .truncationIsIgnored:
      "Truncated entries do not come back after fewer new ones"
    case .truncationAfterNothingIsIgnored: "Truncation without a position empties the log"
    case .truncationAfterNothingForgetsPurge:
      "Truncation without a position keeps the purged position"
    case .truncationBeyondTheEndEmpties:
      "Truncation after a position beyond the end removes nothing"
    case .oldEntriesHideNewOnes: "Entries of another leader follow a truncation"
    case .purgesOneTooFew: "A purge through the first entry removes it alone"
    case .purgesOneTooMany: "A purge cuts within a chunk"
    case .purgeBeyondTheEndIsIgnored:
      "A purge beyond the end leaves an empty log that continues after it"
    case .indicesOf32Bits: "Indices far beyond 32 bits are kept"
    case .payloadsOfSevenBits: "Payloads keep every byte"
    case .emptyPayloadsVanish: "Empty payloads are entries like others"
    case .payloadsOfAtMostOneMegabyte: "A payload of several megabytes is kept"
    case .kindsBecomeCommands: "Every kind of entry keeps its kind"
    case .timestampsInMilliseconds: "Timestamps keep their nanoseconds"
    case .leadersOf32Bits: "Entries keep the round and the node of their leader"
    case .membershipsLoseMetadata, .membershipsLoseLeavingRule:
      "Membership entries keep their whole membership"
    case .losesLastEntryWhenReopened: "A log of entries alone states its end"
    case .keepsFirstCluster: "A later generation of the cluster is there after reopening"
    case .votesAreNeverReported: "A saved vote becomes durable"
    case .adoptionIsNeverReported: "Binding the store to a cluster becomes durable"
    case .nothingIsEverReported: "Closing finishes all writes"
    case .failsAfterTruncation:
      "Commit marks, truncations and purges do not delay later writes"
    case .reportsTwice, .reportsWhatItReturned:
      "No write is reported twice, and none that was durable on return"
    case .readsOutliveTruncations:
      "A read after a truncation gives nothing that was read before it"
    case .purgedReadsBeginLater: "Reads around the purged position return only the entries left"
    case .payloadsEndAtAZero: "Payloads may be any bytes, also text, JSON and invalid UTF-8"
    case .reportsBeforeDurable, .lastEntryIsLostByPowerCuts:
      "Durable entries survive a power cut"
    case .votesAreLostByPowerCuts: "A durable vote survives a power cut"
    case .clustersAreLostByPowerCuts, .otherIncarnationAfterPowerCuts:
      "The durable cluster id survives a power cut"
    case .holesAfterPowerCuts, .votesOvertakeEntries:
      "Of writes without a wait, a power cut leaves the first ones or none"
    case .tornEntriesAfterPowerCuts:
      "Entries of every kind are whole after a power cut, or absent"
    case .truncationsAreUndoneByPowerCuts:
      "Truncated entries do not come back after a durable write"
    case .purgesTakeTheVoteByPowerCuts:
      "A purge removes nothing else if the power is cut"
    case .purgedPositionIsLostByPowerCuts: "A purge beyond the end is whole after a power cut"
    case .syncsOnlyItsOwnWrites: "What a start finds after a kill survives a power cut"
    case .failuresAreNotReported: "A write to a failing device is reported as failed"
    case .failuresAreReportedAsDone: "A vote that cannot be written is reported as failed"
    case .failuresOfTruncationsAreForgotten:
      "A truncation on a failing device fails the write after it"
    case .failuresOfPurgesAreForgotten:
      "A purge on a failing device fails the write after it"
    case .goesOnAfterFailures:
      "After a failure writes are refused, though the device works again"
    case .corruptionIsTakenForAnEnd, .corruptionIsHandedOut:
      "Damage to a durable write is an error, never taken for an unfinished write"
    }
  }
}

extension LogFault {
  /// Those that show only if a write is not durable yet when the power is cut.
  static let showingAtPowerCuts: Set = [
    LogFault.votesOvertakeEntries, .holesAfterPowerCuts, .tornEntriesAfterPowerCuts,
  ]
}
