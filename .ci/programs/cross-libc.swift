// For check-cross: what the real Swift modules Darwin and Musl add to the C headers, as far as the
// package uses it. Declare nothing here that they lack.
// swift-format-ignore-file

#if os(macOS)
@_exported import Darwin

public var CLOCK_MONOTONIC: clockid_t { fatalError() }
public var CLOCK_PROCESS_CPUTIME_ID: clockid_t { fatalError() }
public var CLOCK_REALTIME: clockid_t { fatalError() }
public var CLOCK_THREAD_CPUTIME_ID: clockid_t { fatalError() }
public var stderr: UnsafeMutablePointer<FILE> { fatalError() }
public var stdout: UnsafeMutablePointer<FILE> { fatalError() }
#else
@_exported import Musl
#endif

public var MAP_FAILED: UnsafeMutableRawPointer! { fatalError() }
public var SIG_DFL: (@convention(c) (Int32) -> Void)? { fatalError() }
public var SIG_IGN: @convention(c) (Int32) -> Void { fatalError() }
public var S_IFDIR: mode_t { fatalError() }
public var S_IFMT: mode_t { fatalError() }
public var S_IFREG: mode_t { fatalError() }
public var environ: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> { fatalError() }
public var errno: Int32 {
  get { fatalError() }
  set {}
}

public func fcntl(_: Int32, _: Int32) -> Int32 { fatalError() }
public func fcntl(_: Int32, _: Int32, _: Int32) -> Int32 { fatalError() }
public func open(_: UnsafePointer<CChar>, _: Int32) -> Int32 { fatalError() }
public func open(_: UnsafePointer<CChar>, _: Int32, _: mode_t) -> Int32 { fatalError() }
