// swift-tools-version: 6.2
import PackageDescription

/// Every target builds with these.
let strict: [SwiftSetting] = [
    .treatAllWarnings(as: .error), .strictMemorySafety(),
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// A target under `Sources/`, with the project's settings.
func library(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: strict)
}

/// A library whose objects stay on one thread: a third of its time would go into checks of exclusive
/// access, which its tests make.
func confined(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    let unchecked = SwiftSetting.unsafeFlags(
        ["-enforce-exclusivity=unchecked"], .when(configuration: .release))
    return .target(
        name: name, dependencies: dependencies, swiftSettings: strict + [unchecked])
}

/// A test target under `Tests/`, with the project's settings.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(name: name, dependencies: dependencies, swiftSettings: strict)
}

let package = Package(
    name: "weed",
    products: [.library(name: "Needles", targets: ["Needles"])],
    targets: [
        .systemLibrary(name: "CLMDB", pkgConfig: "lmdb", providers: [.apt(["liblmdb-dev"])]),
        .systemLibrary(
            name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(
            name: "CNGHTTP2", pkgConfig: "libnghttp2", providers: [.apt(["libnghttp2-dev"])]),
        .target(name: "CPosix"),
        .target(name: "CGzip", linkerSettings: [.linkedLibrary("z")]),
        .target(name: "CImages"),
        .target(
            name: "Bytes", swiftSettings: strict + [.enableExperimentalFeature("Lifetimes")]),
        library("LMDB", ["CLMDB", "CPosix"]),
        library("Platform", ["CPosix"]),
        library("Digests", ["COpenSSL"]),
        library("Flags", []),
        library("Security", ["Flags", "Platform"]),
        library("Log", ["Platform"]),
        library("Metrics", []),
        library("Model", []),
        confined("Sockets", ["Bytes", "Platform", "CPosix", "COpenSSL"]),
        confined("HTTPServer", ["Bytes", "Log", "Metrics", "Platform", "Sockets"]),
        library("Access", ["Digests", "Platform", "Sockets"]),
        library("HTTPClient", ["Bytes", "HTTPServer", "Model", "Sockets"]),
        library("Images", ["Bytes", "CImages", "Log", "Metrics", "Model", "Platform"]),
        library("ReplicaControl", ["Model"]),
        library("Pages", ["Digests", "Log", "Model"]),
        .target(name: "WireMessages", exclude: ["Protos"], swiftSettings: strict),
        library(
            "RPC",
            [
                "Access", "WireMessages", "Model", "Bytes", "Log", "Sockets", "CNGHTTP2",
                "ReplicaControl",
            ]),
        library("Raft", ["Model"]),
        library("Allocation", ["Model", "ReplicaControl"]),
        library("Needles", ["LMDB", "Platform", "Metrics", "Model", "Bytes", "Log", "CGzip"]),
        .target(
            name: "Volume",
            dependencies: [
                "Access", "HTTPServer", "HTTPClient", "Metrics", "Model", "Needles",
                "Platform",
                "CGzip", "Bytes", "Sockets", "Log", "Digests", "Pages", "RPC", "WireMessages",
                "Replication", "ReplicaControl", "Images", "ClusterClient",
            ], swiftSettings: strict),
        library("Replication", ["Model", "Needles", "ReplicaControl"]),
        library("Cluster", ["Allocation", "Model", "ReplicaControl"]),
        library(
            "ClusterClient",
            [
                "Access", "Bytes", "Cluster", "HTTPClient", "HTTPServer", "Log", "Model", "Needles",
                "Platform",
                "RPC", "ReplicaControl", "Sockets", "WireMessages",
            ]),
        library(
            "Backup",
            [
                "Bytes", "Cluster", "ClusterClient", "Log", "Metrics", "Model", "Needles",
                "Platform", "RPC", "ReplicaControl", "WireMessages",
            ]),
        library("RaftLog", ["Raft", "Model", "LMDB", "Platform"]),
        library("RaftNode", ["Raft", "RaftLog", "Model", "Platform", "Sockets", "Bytes", "Log"]),
        .target(
            name: "Master",
            dependencies: [
                "Access", "HTTPServer", "HTTPClient", "RPC", "WireMessages", "Metrics",
                "Model",
                "Raft", "RaftLog", "RaftNode", "Allocation", "Platform", "Sockets", "Bytes", "Log",
                "Pages", "Cluster", "ClusterClient", "ReplicaControl",
            ], swiftSettings: strict),
        .executableTarget(
            name: "weed",
            dependencies: [
                "Access", "Bytes", "Flags", "HTTPClient", "HTTPServer", "Log", "Master", "Metrics",
                "Model",
                "Needles",
                "Platform", "RPC", "Raft", "RaftLog", "RaftNode", "Sockets", "Volume",
                "WireMessages", "Security", "Images", "Cluster", "ClusterClient", "ReplicaControl",
                "Backup",
            ],
            swiftSettings: strict),

        .target(
            name: "TestSupport", dependencies: ["Platform", "Model", "Digests"],
            path: "Tests/TestSupport", swiftSettings: strict),
        .target(
            name: "RaftSupport", dependencies: ["Raft"], path: "Tests/RaftSupport",
            swiftSettings: strict),
        .target(
            name: "DiskSupport", dependencies: ["Platform"], path: "Tests/DiskSupport",
            swiftSettings: strict),
        tests("AccessTests", ["Access", "Digests", "Sockets"]),
        tests("BytesTests", ["Bytes", "TestSupport"]),
        tests("LogTests", ["Log"]),
        tests("MetricsTests", ["Metrics"]),
        tests("LMDBTests", ["LMDB", "TestSupport"]),
        tests("DigestsTests", ["Digests"]),
        tests("FlagsTests", ["Flags"]),
        tests("SecurityTests", ["Security", "TestSupport"]),
        tests("PlatformTests", ["Platform", "TestSupport"]),
        tests("SocketsTests", ["Sockets", "Bytes", "Platform", "TestSupport"]),
        tests("HTTPServerTests", ["HTTPServer", "Bytes", "Log", "Platform", "Sockets"]),
        tests("HTTPClientTests", ["HTTPClient", "HTTPServer", "Bytes", "Log", "Sockets"]),
        tests("ImagesTests", ["Images", "Bytes", "Log", "Model", "TestSupport"]),
        tests("ModelTests", ["Model"]),
        tests("ReplicaControlTests", ["ReplicaControl", "Model"]),
        tests("PagesTests", ["Pages", "Digests", "Log"]),
        tests(
            "RPCTests",
            [
                "Access", "RPC", "WireMessages", "Model", "Sockets", "Bytes", "Log",
                "CNGHTTP2",
                "TestSupport", "ReplicaControl",
            ]),
        .testTarget(
            name: "WireMessagesTests", dependencies: ["WireMessages", "TestSupport"],
            exclude: ["make-fixtures"], swiftSettings: strict),
        tests(
            "NeedlesTests",
            ["Needles", "LMDB", "Platform", "Model", "TestSupport", "Bytes", "Log"]),
        tests(
            "VolumeTests",
            [
                "Access", "Volume", "HTTPServer", "HTTPClient", "Needles", "WireMessages",
                "RPC",
                "Model", "Platform", "Bytes", "Sockets", "Log", "Digests", "TestSupport",
                "Replication", "ReplicaControl", "ClusterClient",
            ]),
        tests(
            "ReplicationTests",
            [
                "Replication", "ReplicaControl", "Needles", "Model", "Platform", "Bytes", "Log",
                "TestSupport",
            ]),
        tests(
            "BackupTests",
            [
                "Backup", "Bytes", "ClusterClient", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "TestSupport", "WireMessages",
            ]),
        tests("RaftTests", ["Raft", "RaftSupport", "Model"]),
        tests("RaftLogTests", ["Raft", "RaftLog", "LMDB", "TestSupport"]),
        .testTarget(
            name: "MasterTests",
            dependencies: [
                "Access", "Master", "HTTPServer", "HTTPClient", "RPC", "WireMessages",
                "Model",
                "Raft", "RaftLog", "RaftNode", "Allocation", "Platform", "Sockets", "Bytes",
                "Log", "TestSupport", "Cluster", "ReplicaControl",
            ], swiftSettings: strict),
        tests(
            "RaftNodeTests",
            ["RaftNode", "Raft", "RaftLog", "Model", "Sockets", "Bytes", "Log", "TestSupport"]),
        .testTarget(
            name: "SimulationTests",
            dependencies: [
                "Needles", "Platform", "Model", "Raft", "RaftSupport", "Allocation", "TestSupport",
                "Bytes", "Log", "DiskSupport",
            ],
            path: "Tests/Simulation", swiftSettings: strict),
        tests(
            "ClusterSimulationTests",
            [
                "Cluster", "Replication", "ReplicaControl", "Allocation", "Needles", "Model",
                "Platform", "Bytes", "Log", "DiskSupport", "TestSupport",
            ]),
        tests(
            "WeedTests",
            [
                "weed", "Access", "Bytes", "Flags", "Log", "Model", "Platform", "RPC", "Raft",
                "Security", "Sockets", "TestSupport", "ClusterClient", "Volume",
            ]),
        tests(
            "ProcessTests",
            [
                "weed", "Bytes", "Flags", "HTTPServer", "Log", "Model", "RPC", "Security",
                "Sockets", "TestSupport", "ReplicaControl", "WireMessages",
            ]),
    ],
    swiftLanguageModes: [.v6]
)
