// The C library of the system, and what its Swift module leaves out, under one name for all modules.
@_exported public import CRaftPlatform

#if canImport(Glibc)
@_exported public import Glibc
#elseif canImport(Musl)
@_exported public import Musl
#elseif canImport(Darwin)
@_exported public import Darwin
#endif

#if canImport(Musl)
/// What `fopen` returns.
package typealias FileStream = OpaquePointer
#else
/// What `fopen` returns.
package typealias FileStream = UnsafeMutablePointer<FILE>
#endif

/// Whether this is a build for Linux, which some programs and tests need.
package var isLinux: Bool {
  #if os(Linux)
  true
  #else
  false
  #endif
}

/// How long the calling thread has run.
package func threadProcessorTime() -> Duration {
  var time = timespec()
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
  return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
}
