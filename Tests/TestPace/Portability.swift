internal import RaftPlatform
public import Testing

extension Trait where Self == ConditionTrait {
  /// The test needs something that only Linux has; elsewhere it is skipped with this reason.
  public static func linuxOnly(_ reason: String) -> Self {
    .enabled(if: isLinux, "only on Linux: \(reason)")
  }

  /// The test runs these programs; it is skipped with their names unless all are in `PATH`.
  public static func needsPrograms(_ names: String...) -> Self {
    let directories = getenv("PATH").map { String(cString: $0).split(separator: ":") } ?? []
    let missing = names.filter { name in
      !directories.contains { access("\($0)/\(name)", X_OK) == 0 }
    }
    return .enabled(if: missing.isEmpty, "not installed: \(missing.joined(separator: ", "))")
  }

  /// The test runs whole nodes in the simulator.
  public static var simulatesNodes: Self { .linuxOnly("it replaces the default executor") }
}

/// A resource of which the system lets a process have only so much.
public enum ProcessLimit {
  case descriptors
  case fileBytes

  /// Sets the limit of this process, which it can raise again.
  public func set(to value: Int) {
    let name = self == .descriptors ? RLIMIT_NOFILE : RLIMIT_FSIZE
    #if canImport(Glibc)
    let resource = __rlimit_resource_t(name.rawValue)
    #else
    let resource = name
    #endif
    var limit = rlimit()
    getrlimit(resource, &limit)
    limit.rlim_cur = rlim_t(value)
    precondition(setrlimit(resource, &limit) == 0, "errno \(errno)")
  }

  /// Leaves this process no descriptor for a moment.
  ///
  /// No task may wait for Swift's global pool meanwhile, since that can trap without descriptors.
  public static func withholdDescriptors() {
    Self.descriptors.set(to: 0)
    #if canImport(Glibc)
    var thread = pthread_t()
    #else
    var thread: pthread_t?
    #endif
    pthread_create(
      &thread, nil,
      { _ in
        poll(nil, 0, 300)
        ProcessLimit.descriptors.set(to: 1000)
        return nil
      }, nil)
  }
}
