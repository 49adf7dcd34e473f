/// The limits of the events and side effects of one replica; replicas need not agree on them.
package struct ApplicationLimits: Sendable {
  package var eventBytesMax: Int
  package var effectCountMax: Int

  package init(eventBytesMax: Int = 4 << 20, effectCountMax: Int = 10_000) {
    (self.eventBytesMax, self.effectCountMax) = (eventBytesMax, effectCountMax)
  }
}
