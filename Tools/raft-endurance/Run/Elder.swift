/// One of the two processes of a cluster that are not restarted while it ages.
///
/// Leaders and followers run different code, so each role has a process that grows old in it.
enum Elder: Int, CaseIterable, Sendable {
  /// It makes the calls, and usually leads.
  case leader = 1
  /// It leads only if it wins the election after the third process was killed as the leader.
  case follower = 2

  /// Its node ID.
  var id: Int { self.rawValue }
}
