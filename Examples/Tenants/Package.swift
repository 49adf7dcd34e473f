// swift-tools-version: 6.2
// A package of its own, as an application's would be. An application says where swift-raft comes from by
// `url:` instead of `path:`.
import PackageDescription

let package = Package(
  name: "Tenants",
  platforms: [.macOS(.v15)],
  dependencies: [.package(name: "swift-raft", path: "../..")],
  targets: [
    .executableTarget(
      name: "tenants", dependencies: [.product(name: "RaftService", package: "swift-raft")])
  ]
)
