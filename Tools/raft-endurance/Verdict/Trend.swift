/// The direction of a series of measurements, without its warm-up and its noise.
///
/// A healthy process does not give a flat line. Caches fill at first, logs grow and are cut back, and
/// the restart of a peer causes a spike. So the first third of the series is dropped, and the rest is
/// divided into windows, of which only the medians count. The slope is the median of the slopes between
/// all pairs of windows (the Theil–Sen estimator), which a few unusual windows cannot move. A steady
/// leak moves every pair, and so is measured in full.
///
/// An array that leaks doubles its capacity, which may happen only once in a run, and moves too few pairs.
/// So a lasting step counts too: the amount by which both of the last two windows exceed the first one.
struct Trend: Equatable, Sendable {
  private static let windowCount = 8

  /// The median after the warm-up.
  let level: Double
  /// How much the series rises from the end of the warm-up to its own end; negative if it falls.
  let rise: Double

  /// Fits the trend; `nil` if the series is too short to fill the windows.
  init?(of series: [Double]) {
    let settled = Array(series.dropFirst(series.count / 3))
    guard settled.count >= Self.windowCount, let level = settled.median else { return nil }
    let medians = settled.parts(Self.windowCount).compactMap(\.median)
    var slopes: [Double] = []
    for later in medians.indices {
      for earlier in 0..<later {
        slopes.append((medians[later] - medians[earlier]) / Double(later - earlier))
      }
    }
    let steadyRise: Double = (slopes.median ?? 0) * Double(Self.windowCount)
    let step: Double = (medians.suffix(2).min() ?? 0) - medians[0]
    self.level = level
    self.rise = step > 0 ? max(steadyRise, step) : steadyRise
  }
}
