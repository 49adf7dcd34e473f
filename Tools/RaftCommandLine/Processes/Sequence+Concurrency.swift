extension Sequence where Element: Sendable {
  /// Transforms all elements at the same time; returns the results in the order of their completion.
  package func concurrentMap<Value: Sendable>(
    _ transform: @escaping @Sendable (Element) async -> Value
  ) async -> [Value] {
    await withTaskGroup(of: Value.self) { group in
      for element in self { group.addTask { await transform(element) } }
      return await group.reduce(into: []) { $0.append($1) }
    }
  }
}

/// Runs the work in this many tasks; the first error cancels the others, and is thrown when they end.
package func runWorkers<E: Error>(
  count: Int, _ work: @escaping @Sendable () async throws(E) -> Void
) async throws(E) {
  let failure = await withTaskGroup(of: E?.self) { group -> E? in
    for _ in 0..<count {
      group.addTask {
        do throws(E) { try await work() } catch { return error }
        return nil
      }
    }
    for await case let failure? in group {
      group.cancelAll()
      return failure
    }
    return nil
  }
  if let failure { throw failure }
}
