/// The address of a variable on the caller's stack, which is lower the deeper the call is nested.
///
/// Two addresses can be compared if both are taken on one thread, without an `await` between them.
@inline(never)
public func stackAddress() -> Int {
  var variable: UInt8 = 0
  return withUnsafeMutablePointer(to: &variable) { Int(bitPattern: $0) }
}
