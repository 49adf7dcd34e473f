import RaftConcurrency
import RaftService

/// What one build of the shop asks for with each order.
protocol ShopBuild: SendableMetatype {
  static var version: Int { get }
  static func effects(of order: String) -> [String]
}

extension ShopBuild {
  static var version: Int { 1 }
}

enum FirstBuild: ShopBuild {
  static func effects(of order: String) -> [String] { ["mail \(order)", "charge \(order)"] }
}

enum BuildWithoutMail: ShopBuild {
  static func effects(of order: String) -> [String] { ["charge \(order)"] }
}

enum BuildWithNotice: ShopBuild {
  static func effects(of order: String) -> [String] { ["notice", "mail", "charge \(order) again"] }
}

enum UnsteadyBuild: ShopBuild {
  static func effects(of order: String) -> [String] { (0..<40).map { "\($0)" }.shuffled() }
}

struct Shop<Build: ShopBuild>: ReplicatedState {
  typealias Event = String
  typealias Effect = String

  struct Order: ReplicatedOperation {
    var name: String
    /// After how many seconds a timer places it.
    var delay: Int?

    func apply(to shop: inout Shop, in step: Step<Shop>) {
      if let delay { return step.schedule(Order(name: self.name), at: step.now + .seconds(delay)) }
      shop.orders.append(self.name)
      for effect in Build.effects(of: self.name) {
        step.publish(effect)
        step.perform(effect)
      }
    }
  }

  struct Count: ReplicatedOperation {
    var delay: Int?

    func apply(to shop: inout Shop, in step: Step<Shop>) {
      if let delay {
        step.schedule(Count(), at: step.now + .seconds(delay))
      } else {
        shop.count += 1
      }
    }
  }

  static var version: Int { Build.version }
  static var operations: Operations<Self> { ["order": Order.self, "count": Count.self] }

  var orders: [String] = []
  var count = 0
}

/// Takes the effects of all builds.
struct Receiver {
  private let received = Guarded<[(id: String, effect: String)]>([])

  var effects: [String] { self.received.withLock { $0.map(\.effect) } }
  var ids: [String] { self.received.withLock { $0.map(\.id) } }

  /// - Parameter then: What the handler does after the receiver has the effect.
  func work<Build>(
    then: @escaping @Sendable (String, any NodeClock) async throws -> Void = { _, _ in }
  ) -> @Sendable (RaftServer<Shop<Build>>) async throws -> Void {
    { server in
      try await server.performEffects { effect, id in
        self.received.withLock { $0.append((id, effect)) }
        try await then(effect, server.node.clock)
      }
    }
  }
}
