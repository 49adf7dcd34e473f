// swift-tools-version: 6.3
// A package of its own, as an application's would be. An application says where swift-raft comes from by
// `url:` instead of `path:`.
import PackageDescription

let package = Package(
  name: "Webhooks",
  platforms: [.macOS(.v15)],
  dependencies: [.package(name: "swift-raft", path: "../..", traits: ["SQLite", "TLS"])],
  targets: [
    .systemLibrary(name: "CWebhooksCurl", providers: [.apt(["libcurl4-openssl-dev"])]),
    .executableTarget(
      name: "webhooks",
      dependencies: [
        "CWebhooksCurl",
        .product(name: "RaftHTTP", package: "swift-raft"),
        .product(name: "RaftSQLite", package: "swift-raft"),
      ]),
    .testTarget(
      name: "WebhooksTests",
      dependencies: ["webhooks", .product(name: "RaftTesting", package: "swift-raft")]),
  ]
)
