import RaftService
import RaftTesting

// The activities in which the cluster acts after a write, or notifies somebody of it.
extension Deployment {
  /// Sets a timer that fires, and one that is cancelled; the leader then has no timer to wait for.
  var timers: Activity {
    Activity("timers", rounds: 6) { (round: Int) in
      let leader = try await self.leader
      let count = try await leader.send(.setTimers(round: round))
      await self.pass(Request.timerDelay * 1.5)
      try require(try await leader.pendingTimers().count == 1)
      try require(try await leader.send(.cancelDistantTimer(round: round)) == count + 2)
      try require(try await leader.pendingTimers().isEmpty)
    }
  }

  /// Lets one timer recur, which is set only once.
  var recurringTimer: Activity {
    Activity("recurring-timer", rounds: 8) {
      let leader = try await self.leader
      try await leader.send(.startRecurringTimer)
      await self.pass(Request.timerDelay / 2)
      return { _ in
        let count = try await leader.count
        await self.pass(Request.timerDelay)
        try require(try await leader.count == count + 1)
      }
    }
  }

  /// Performs a plain effect, and one with options that is retried and then completed.
  var effects: Activity {
    Activity("effects", rounds: 8) { (round: Int) in
      let leader = try await self.leader
      try await leader.send(.performPlainEffect)
      let count = try await leader.send(.performQueuedEffect(round: round))
      repeat {
        await self.pass(.milliseconds(100))
      } while try await !leader.pendingEffects().isEmpty
      try require(try await leader.count == count + 1)
    }
  }

  /// Publishes an event to subscribers that stay, at a server and at a client, and to one that leaves.
  var events: Activity {
    Activity("events", rounds: 12) {
      let leader = try await self.leader
      let follower = try await self.follower
      var atServer = try await follower.events().makeAsyncIterator()
      var atClient = try await self.makeClient().events().makeAsyncIterator()
      return { round in
        var passing = try await leader.events().makeAsyncIterator()
        try await leader.send(.publish(round))
        try require(try await passing.next()?.event == round)
        try require(try await atServer.next()?.event == round)
        try require(try await atClient.next()?.event == round)
      }
    }
  }

  /// Changes a value for an observer that stays, and for one that is cancelled while it waits.
  var observers: Activity {
    Activity("observers", rounds: 12) {
      let leader = try await self.leader
      var lasting = Machine.counts(at: try await self.follower).makeAsyncIterator()
      return { _ in
        let passing = self.cluster.task {
          for try await _ in Machine.counts(at: leader) {}
        }
        let count = try await leader.send(.count)
        while let value = try await lasting.next(), value < count {}
        try await self.settle()
        passing.cancel()
        guard case .failure(is CancellationError) = await passing.result else {
          return try require(false)
        }
      }
    }
  }
}
