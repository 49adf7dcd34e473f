extension TaskExecutor {
  /// Keeps the executor alive while the body hands a job to another thread.
  ///
  /// Swift's runtime calls `enqueue` without a reference of its own. The other thread may finish the task, and release
  /// the executor, before `enqueue` has returned. The optimizer assumes that `self` outlives a call, and would remove
  /// this reference.
  @_optimize(none) @inline(never)
  package func keepingAlive(_ body: () -> Void) {
    let reference: Unmanaged<Self> = .passRetained(self)
    body()
    reference.release()
  }
}
