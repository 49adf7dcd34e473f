/// The content of another cluster's snapshot, described as the first one of a new cluster.
struct RestoredSnapshot: StoredSnapshot {
  let meta: SnapshotMeta
  let source: any StoredSnapshot

  func read() async throws(StorageError) -> any SnapshotReader { try await self.source.read() }
}

/// The request to bootstrap a cluster from a backup.
struct RestoreRequest: Request {
  let snapshot: RestoredSnapshot
  let describe: @Sendable (StorageError) -> StorageError
  let reply: Reply<Void, BootstrapError>

  func begin(in driver: inout EngineDriver) {
    let (core, meta) = (driver.core, self.snapshot.meta)
    let requestID = driver.register(for: .request(self))
    driver.step(
      .snapshotOffered(
        Vote(leader: meta.lastLogID.leader, isCommitted: true), meta,
        from: Sender(node: core.id, cluster: nil), requestID))
    guard driver.engine.isReceiving(requestID) else { return }
    driver.spawn {
      do throws(StorageError) {
        core.post(.snapshotReceived(try await self.store(in: core), requestID))
      } catch {
        core.post(.stop(.storage(self.describe(error))))
      }
    }
  }

  /// Copies the snapshot into the store, and commits it only if the machine can restore it.
  private func store(in core: RaftCore) async throws(StorageError) -> any StoredSnapshot {
    let writer = try await core.snapshotStore.begin(self.snapshot.meta)
    do throws(StorageError) {
      let content = try await self.snapshot.read()
      while let piece = try await content.next() { try await SnapshotSink(writer).write(piece) }
      if let error = try await core.withMachine({ await self.restore(by: core.worker) }) {
        throw error
      }
      return try await writer.commit()
    } catch {
      await writer.abandon()
      throw error
    }
  }

  private func restore(by worker: MachineWorker) async -> StorageError? {
    do throws(NodeFailure) {
      _ = try await worker.take(self.snapshot, .init(applied: nil, membership: .none))
      return nil
    } catch {
      if case .storage(let error) = error { return error }
      return StorageError(.foreign, worker.workerState.pause?.reason ?? "\(error)")
    }
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    guard case .snapshot = response else {
      return self.reply.resume(
        returning: .failure(.notAllowed(last: driver.engine.log.last, vote: driver.engine.vote)))
    }
    self.reply.resume(returning: .success(()))
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}
