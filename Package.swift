// swift-tools-version: 6.2
import PackageDescription

/// Every target builds with these.
///
/// Warnings are not errors here, because each release of Swift has others. `tools/test` fails on them.
let strict: [SwiftSetting] = [
    .strictMemorySafety(),
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// A target under `Sources/`, with the project's settings.
func library(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: strict)
}

/// A library whose objects are confined to one thread.
///
/// Exclusivity checks would take a third of its time, so only debug builds and tests make them.
func confined(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    let unchecked = SwiftSetting.unsafeFlags(
        ["-enforce-exclusivity=unchecked"], .when(configuration: .release))
    return .target(
        name: name, dependencies: dependencies, swiftSettings: strict + [unchecked])
}

/// A library whose code runs once per command or log entry, and never once per request.
///
/// The optimizer takes most of a build's time, so release builds leave these libraries unoptimized,
/// though without assertions. Without the last flag, the compiler would check their types twice.
func cold(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    let unoptimized = SwiftSetting.unsafeFlags(
        ["-Onone", "-assert-config", "Release", "-no-emit-module-separately-wmo"],
        .when(configuration: .release))
    return .target(name: name, dependencies: dependencies, swiftSettings: strict + [unoptimized])
}

/// A test target under `Tests/`, with the project's settings.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(name: name, dependencies: dependencies, swiftSettings: strict)
}

let package = Package(
    name: "weed",
    products: [.library(name: "Needles", targets: ["Needles"])],
    targets: [
        // The layers run from top to bottom, and a module depends only on modules listed after it.
        // docs/design/architecture.md describes each module.

        // MARK: Command line
        .executableTarget(name: "weed", dependencies: ["Program"], swiftSettings: strict),
        cold(
            "Program",
            [
                "Access", "AdminClient", "Backup", "Bytes", "CRuntime", "ClusterClient",
                "ClusterCommands", "CommandSupport", "Flags", "HTTPClient", "HTTPServer", "Images",
                "LMDB", "Log", "Master", "MasterClient", "Metrics", "Model", "Needles", "Platform",
                "RPC", "Raft", "RaftLog", "RaftNode", "ReplicaControl", "Security", "Sockets",
                "StorageCommands", "Volume",
            ]),
        library(
            "StorageCommands",
            [
                "AdminClient", "Backup", "Bytes", "ClusterClient", "ClusterCommands",
                "CommandSupport", "Flags", "HTTPClient", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Sockets",
            ]),
        cold(
            "ClusterCommands",
            [
                "AdminClient", "Cluster", "ClusterClient", "CommandSupport", "Flags", "HTTPClient",
                "Log", "Model", "Platform", "RPC", "ReplicaControl", "Sockets", "WireMessages",
            ]),
        cold(
            "CommandSupport",
            ["AdminClient", "ClusterClient", "Flags", "Log", "Model", "Platform", "ReplicaControl"]),

        // MARK: Servers and clients
        library(
            "Master",
            [
                "Access", "Allocation", "Bytes", "Cluster", "ClusterClient", "HTTPClient",
                "HTTPServer", "Log", "Metrics", "Model", "Pages", "Platform", "RPC", "Raft",
                "RaftLog", "RaftNode", "ReplicaControl", "Sockets", "WireMessages",
            ]),
        library(
            "Volume",
            [
                "Access", "Bytes", "CGzip", "ClusterClient", "Digests", "Erasure", "HTTPClient",
                "HTTPServer", "Images", "Log", "MasterClient", "Metrics", "Model", "Needles",
                "Pages", "Platform", "RPC", "ReplicaControl", "Replication", "Shards", "Sockets",
                "WireMessages",
            ]),
        library(
            "Backup",
            [
                "AdminClient", "Bytes", "Cluster", "ClusterClient", "Log", "Metrics", "Model",
                "Needles", "Platform", "RPC", "ReplicaControl", "WireMessages",
            ]),
        cold(
            "AdminClient",
            [
                "Allocation", "Cluster", "ClusterClient", "HTTPClient", "Model", "Platform", "RPC",
                "ReplicaControl", "Sockets", "WireMessages",
            ]),
        library(
            "ClusterClient",
            [
                "Access", "Bytes", "Erasure", "HTTPClient", "HTTPServer", "Log", "Model", "Needles",
                "Platform", "RPC", "ReplicaControl", "Sockets", "WireMessages",
            ]),
        library("MasterClient", ["Log", "Model", "RPC", "ReplicaControl", "WireMessages"]),

        // MARK: Coordination
        library("Cluster", ["Allocation", "Model", "ReplicaControl"]),
        library(
            "Shards",
            [
                "Bytes", "Erasure", "Log", "Model", "Needles", "Platform", "ReplicaControl",
                "Replication",
            ]),
        library("Replication", ["Bytes", "Log", "Model", "Needles", "Platform", "ReplicaControl"]),
        library("Allocation", ["Model", "ReplicaControl"]),
        library("RaftNode", ["Bytes", "Log", "Model", "Platform", "Raft", "RaftLog", "Sockets"]),
        cold("RaftLog", ["LMDB", "Model", "Platform", "Raft"]),
        library("Raft", ["Model"]),

        // MARK: Network
        confined(
            "RPC",
            [
                "Access", "Bytes", "CNGHTTP2", "Log", "Model", "ReplicaControl", "Sockets",
                "WireMessages",
            ]),
        confined("HTTPClient", ["Bytes", "HTTPServer", "Model", "Sockets"]),
        confined("HTTPServer", ["Bytes", "Log", "Metrics", "Platform", "Sockets"]),
        library("Access", ["Digests", "Platform", "Sockets"]),
        confined("Sockets", ["Bytes", "COpenSSL", "CPosix", "Platform"]),
        library("ReplicaControl", ["Model"]),
        .target(name: "WireMessages", exclude: ["Protos"], swiftSettings: strict),

        // MARK: Storage
        library("Needles", ["Bytes", "CGzip", "LMDB", "Log", "Metrics", "Model", "Platform"]),
        library("Erasure", ["CISAL", "Model", "Platform"]),
        library("LMDB", ["CLMDB", "CPosix"]),

        // MARK: Support
        library("Images", ["Bytes", "CImages", "Log", "Metrics", "Model", "Platform"]),
        cold("Pages", ["Digests", "Log", "Model"]),
        library("Security", ["Flags", "Platform"]),
        cold("Flags", []),
        library("Digests", ["COpenSSL"]),
        library("Log", ["Platform"]),
        library("Metrics", []),
        library("Model", []),
        .target(name: "Bytes", swiftSettings: strict + [.enableExperimentalFeature("Lifetimes")]),
        library("Platform", ["CPosix"]),

        // MARK: C libraries
        .target(name: "CGzip", linkerSettings: [.linkedLibrary("z")]),
        .target(name: "CImages"),
        .systemLibrary(name: "CISAL", pkgConfig: "libisal", providers: [.apt(["libisal-dev"])]),
        .systemLibrary(name: "CLMDB", pkgConfig: "lmdb", providers: [.apt(["liblmdb-dev"])]),
        .systemLibrary(
            name: "CNGHTTP2", pkgConfig: "libnghttp2", providers: [.apt(["libnghttp2-dev"])]),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .target(name: "CPosix"),
        .target(name: "CRuntime"),

        // MARK: Tests
        tests("AccessTests", ["Access", "Digests", "Sockets"]),
        tests(
            "BackupTests",
            [
                "AdminClient", "Backup", "Bytes", "ClusterClient", "Log", "Model", "Needles",
                "Platform", "ReplicaControl", "TestSupport", "WireMessages",
            ]),
        tests("BytesTests", ["Bytes", "TestSupport"]),
        tests(
            "ClusterSimulationTests",
            [
                "Allocation", "Bytes", "Cluster", "DiskSupport", "Erasure", "Log", "Model",
                "Needles", "Platform", "ReplicaControl", "Replication", "Shards", "TestSupport",
            ]),
        tests("DigestsTests", ["Digests"]),
        tests(
            "ErasureTests",
            [
                "Bytes", "DiskSupport", "Erasure", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Replication", "Shards", "TestSupport",
            ]),
        tests("FlagsTests", ["Flags"]),
        tests(
            "FuzzTests",
            [
                "Access", "Allocation", "Bytes", "Digests", "Erasure", "HTTPClient", "HTTPServer",
                "Log", "Model", "Needles", "Platform", "Raft", "RaftNode", "ReplicaControl",
                "Replication", "Shards", "TestSupport", "Volume", "WireMessages",
            ]),
        tests("HTTPClientTests", ["Bytes", "HTTPClient", "HTTPServer", "Log", "Sockets"]),
        tests("HTTPServerTests", ["Bytes", "HTTPServer", "Log", "Platform", "Sockets"]),
        tests("ImagesTests", ["Bytes", "Images", "Log", "Model", "TestSupport"]),
        tests("LMDBTests", ["LMDB", "TestSupport"]),
        tests("LogTests", ["Log"]),
        tests(
            "MasterTests",
            [
                "Access", "Allocation", "Bytes", "Cluster", "HTTPClient", "HTTPServer", "Log",
                "Master", "MasterClient", "Model", "Platform", "RPC", "Raft", "RaftLog", "RaftNode",
                "ReplicaControl", "Sockets", "TestSupport", "WireMessages",
            ]),
        tests("MetricsTests", ["Metrics"]),
        tests("ModelTests", ["Model"]),
        tests(
            "NeedlesTests",
            ["Bytes", "DiskSupport", "LMDB", "Log", "Model", "Needles", "Platform", "TestSupport"]),
        tests("PagesTests", ["Digests", "Log", "Pages"]),
        tests("PlatformTests", ["Platform", "TestSupport"]),
        tests(
            "ProcessTests",
            [
                "Bytes", "ClusterCommands", "CommandSupport", "Flags", "HTTPServer", "Log", "Model",
                "Platform", "Program", "RPC", "ReplicaControl", "Security", "Sockets",
                "TestSupport", "WireMessages",
            ]),
        tests(
            "RPCTests",
            [
                "Access", "Bytes", "CNGHTTP2", "Log", "MasterClient", "Model", "RPC",
                "ReplicaControl", "Sockets", "TestSupport", "WireMessages",
            ]),
        tests("RaftLogTests", ["LMDB", "Raft", "RaftLog", "TestSupport"]),
        tests(
            "RaftNodeTests",
            ["Bytes", "Log", "Model", "Raft", "RaftLog", "RaftNode", "Sockets", "TestSupport"]),
        tests("RaftTests", ["Model", "Raft", "RaftSupport"]),
        tests("ReplicaControlTests", ["Model", "ReplicaControl"]),
        tests(
            "ReplicationTests",
            [
                "Bytes", "DiskSupport", "Erasure", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Replication", "Shards", "TestSupport",
            ]),
        tests("SecurityTests", ["Security", "TestSupport"]),
        .testTarget(
            name: "SimulationTests",
            dependencies: [
                "Allocation", "Bytes", "DiskSupport", "Log", "Model", "Needles", "Platform", "Raft",
                "RaftSupport", "TestSupport",
            ], path: "Tests/Simulation", swiftSettings: strict),
        tests("SocketsTests", ["Bytes", "Platform", "Sockets", "TestSupport"]),
        tests(
            "VolumeTests",
            [
                "Access", "Bytes", "ClusterClient", "Digests", "Erasure", "HTTPClient",
                "HTTPServer", "Log", "MasterClient", "Model", "Needles", "Platform", "RPC",
                "ReplicaControl", "Replication", "Shards", "Sockets", "TestSupport", "Volume",
                "WireMessages",
            ]),
        tests(
            "WeedTests",
            [
                "Access", "AdminClient", "Bytes", "ClusterClient", "ClusterCommands",
                "CommandSupport", "Flags", "Log", "Model", "Platform", "Program", "RPC", "Raft",
                "Security", "Sockets", "StorageCommands", "TestSupport", "Volume",
            ]),
        .testTarget(
            name: "WireMessagesTests", dependencies: ["TestSupport", "WireMessages"],
            exclude: ["make-fixtures"], swiftSettings: strict),
        tests(
            "YearsSimulationTests",
            [
                "Allocation", "Cluster", "ClusterClient", "Master", "Model", "Platform",
                "ReplicaControl", "TestSupport",
            ]),
        .target(
            name: "DiskSupport", dependencies: ["Model", "Needles", "Platform"],
            path: "Tests/DiskSupport",
            swiftSettings: strict),
        .target(
            name: "RaftSupport", dependencies: ["Raft"], path: "Tests/RaftSupport",
            swiftSettings: strict),
        .target(
            name: "TestSupport", dependencies: ["CSerialTesting", "Digests", "Model", "Platform"],
            path: "Tests/TestSupport", swiftSettings: strict),
        .target(name: "CSerialTesting", path: "Tests/CSerialTesting"),
    ],
    swiftLanguageModes: [.v6]
)

// SwiftPM builds every target even for one test. WEED_TARGETS, a list with commas, reduces the
// package to those targets and their dependencies.
if let names = Context.environment["WEED_TARGETS"] {
    var pending = names.split(separator: ",").map(String.init)
    var kept: Set<String> = []
    while let name = pending.popLast() {
        guard let target = package.targets.first(where: { $0.name == name }) else {
            fatalError("WEED_TARGETS names \(name), which is not a target of Package.swift")
        }
        guard kept.insert(name).inserted else { continue }
        for case .byNameItem(let dependency, _) in target.dependencies {
            pending.append(dependency)
        }
    }
    package.targets.removeAll { !kept.contains($0.name) }
    package.products = []
}
