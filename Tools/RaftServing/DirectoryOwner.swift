import RaftCommandLine
import RaftPlatform

/// Throws for root in the directory of another user, who could not open the files that root writes.
func checkOwner(of data: String) throws(Failure) {
  var record = stat()
  guard geteuid() == 0, stat("\(data)/IDENTITY", &record) == 0 || stat(data, &record) == 0,
    record.st_uid != 0
  else { return }
  throw Failure(
    .unusable,
    "the files in \(data) belong to user \(record.st_uid): run the command as that user")
}
