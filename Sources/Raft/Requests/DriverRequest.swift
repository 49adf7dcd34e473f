import RaftConcurrency

/// Runs a function in a turn of the core; the engine sends no response.
struct DriverRequest: Request {
  let body: @Sendable (inout EngineDriver) -> Void
  var stopped: @Sendable () -> Void = {}

  func begin(in driver: inout EngineDriver) { self.body(&driver) }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) { self.stopped() }
}

extension RaftCore {
  /// Runs the body in a turn, and returns when that has published its metrics; `nil` if the node has
  /// stopped or the task is cancelled.
  func withDriver<Value: Sendable>(_ body: @escaping @Sendable (inout EngineDriver) -> Value) async
    -> Value?
  {
    let result = Promise<Value?>()
    self.send(
      DriverRequest { driver in
        let value = body(&driver)
        driver.deferredResponses.append { result.fulfill(value) }
      } stopped: {
        result.fulfill(nil)
      })
    return await result.value() ?? nil
  }

  /// Builds a snapshot, even if nothing was applied since the last one.
  func rebuildSnapshot() {
    self.send(
      DriverRequest { driver in
        driver.engine.isSnapshotCorrupt = true
        driver.step(.snapshotRequested)
      })
  }
}
