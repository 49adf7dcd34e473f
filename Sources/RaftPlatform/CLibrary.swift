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
