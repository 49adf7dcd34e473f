/// Limits the bytes of values in the response to one request.
///
/// A short request can name a long value thousands of times. The results share its memory, but their
/// JSON text does not. So when the budget is spent, values are reported without their text. The
/// effect of commands does not depend on it.
struct ResponseBudget {
  /// Values up to this length are always included; the size of a request limits their number.
  static let freeBytes = 128

  private var rest: Int
  /// The first result is always included; a transaction has it twice.
  private var guaranteed = 2

  init(bytes: Int) {
    self.rest = bytes
  }

  /// The response with the values that still fit.
  mutating func fit(_ response: KVResponse) -> KVResponse {
    var response = response
    let values = response.values
    response.textBytes = 160 + 96 * values.count
    for (index, value) in values.enumerated() {
      let size = self.rest >= 0 ? value?.escapedByteCount ?? 0 : 0
      self.rest -= size
      guard self.rest >= 0 || index < self.guaranteed else {
        response.fullCount = index
        break
      }
      response.textBytes += size
    }
    self.guaranteed = 0
    return response
  }
}
