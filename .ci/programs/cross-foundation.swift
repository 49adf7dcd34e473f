// For check-cross: the types of Foundation and FoundationEssentials, as far as the libraries use them.
// Declare nothing here that they lack.
// swift-format-ignore-file

public struct Date {
  public init(timeIntervalSinceReferenceDate: Double) { fatalError() }
  public var timeIntervalSinceReferenceDate: Double { fatalError() }
}

public struct Data: Sequence {
  public init(_: some Sequence<UInt8>) { fatalError() }
  public func makeIterator() -> AnyIterator<UInt8> { fatalError() }
}

public struct URL {
  public init?(string: String) { fatalError() }
  public var baseURL: URL? { fatalError() }
  public var description: String { fatalError() }
  public var relativeString: String { fatalError() }
}

public struct Decimal {
  public init?(string: String) { fatalError() }
  public var description: String { fatalError() }
  public var isNaN: Bool { fatalError() }
}
