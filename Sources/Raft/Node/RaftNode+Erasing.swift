/// A log store that can remove the bytes of purged entries from its files.
///
/// A purge alone leaves them in the file that is being written, and in files that are kept for reuse.
package protocol ErasingStore: Sendable {
  /// Starts to remove the files with purged entries; one that also has later entries goes with a later call.
  func erasePurgedEntries()
}

extension RaftNode {
  /// Purges all entries that the snapshot covers, except those that the archive or a peer needs.
  ///
  /// - Parameter sparesAbsentPeers: Whether a peer that is down or takes no entries counts too.
  package func purgeForErasure(sparesAbsentPeers: Bool) {
    self.core.send(
      DriverRequest { driver in
        let needed: [LogIndex?] = [
          driver.firstAwaitedByArchive, driver.engine.firstNeeded(evenIfFailing: false),
          sparesAbsentPeers ? driver.engine.firstUnreplicated : nil,
        ]
        guard let last = needed.compactMap(\.self).min()?.previous else { return }
        driver.step(.purgeRequested(through: last))
        driver.execute()
      })
  }

  /// Has the log store remove the bytes of purged entries, if it can.
  package func erasePurgedEntries() {
    (self.core.logStore as? any ErasingStore)?.erasePurgedEntries()
  }
}
