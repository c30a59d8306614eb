// swift-tools-version: 6.2
import PackageDescription

/// The sources are those of the main package, by links.
let language: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// Coverage for the fuzzer and checks of every access.
let checked =
    language + [
        .unsafeFlags([
            "-sanitize=fuzzer,address", "-O", "-enable-testing",
        ])
    ]

/// A module that others import and no input reaches: quick to build.
func unreached(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: language)
}

func library(
    _ name: String, _ dependencies: [Target.Dependency], exclude: [String] = [],
    more settings: [SwiftSetting] = []
) -> Target {
    .target(
        name: name, dependencies: dependencies, exclude: exclude, swiftSettings: checked + settings)
}

let package = Package(
    name: "Fuzz",
    targets: [
        .systemLibrary(name: "CISAL", pkgConfig: "libisal"),
        .systemLibrary(name: "CLMDB", pkgConfig: "lmdb"),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl"),
        .systemLibrary(name: "CNGHTTP2", pkgConfig: "libnghttp2"),
        .target(
            name: "CPosix",
            cSettings: [.unsafeFlags(["-fsanitize=fuzzer-no-link,address", "-O2"])]),
        .target(name: "CGzip", linkerSettings: [.linkedLibrary("z")]),
        .target(name: "CImages"),
        library("Bytes", [], more: [.enableExperimentalFeature("Lifetimes")]),
        library("Erasure", ["CISAL", "Model", "Platform"]),
        library("LMDB", ["CLMDB", "CPosix"]),
        library("Platform", ["CPosix"]),
        library("Digests", ["COpenSSL"]),
        library("Log", ["Platform"]),
        library("Metrics", []),
        library("Model", []),
        unreached("Sockets", ["Bytes", "Platform", "CPosix", "COpenSSL"]),
        library("HTTPServer", ["Bytes", "Log", "Metrics", "Platform", "Sockets"]),
        library("Access", ["Digests", "Platform", "Sockets"]),
        library("HTTPClient", ["Bytes", "HTTPServer", "Model", "Sockets"]),
        unreached("ReplicaControl", ["Model"]),
        library("WireMessages", [], exclude: ["Protos"]),
        unreached(
            "RPC",
            ["Access", "Bytes", "CNGHTTP2", "Log", "Model", "Sockets", "WireMessages"]),
        library("Raft", ["Model"]),
        unreached("RaftLog", ["Raft", "Model", "LMDB", "Platform"]),
        library(
            "RaftNode", ["Raft", "RaftLog", "Model", "Platform", "Sockets", "Bytes", "Log"]),
        library("Needles", ["LMDB", "Platform", "Metrics", "Model", "Bytes", "Log", "CGzip"]),
        unreached(
            "Shards",
            [
                "Bytes", "Erasure", "Log", "Model", "Needles", "Platform", "ReplicaControl",
                "Replication",
            ]),
        unreached(
            "Replication", ["Bytes", "Log", "Model", "Needles", "Platform", "ReplicaControl"]),
        library("Allocation", ["Model", "ReplicaControl"]),
        unreached("PeerCalls", ["Model", "RPC", "ReplicaControl", "Sockets", "WireMessages"]),
        unreached("Images", ["Bytes", "CImages", "Log", "Metrics", "Model", "Platform"]),
        unreached("Pages", ["Digests", "Log", "Model"]),
        library(
            "Volume",
            [
                "Access", "Bytes", "CGzip", "Digests", "Erasure", "HTTPClient",
                "HTTPServer", "Images", "Log", "Metrics", "Model", "Needles",
                "Pages", "PeerCalls", "Platform", "RPC", "ReplicaControl", "Replication", "Shards",
                "Sockets", "WireMessages",
            ]),
        .executableTarget(
            name: "Fuzz",
            dependencies: [
                "Access", "Allocation", "Bytes", "Digests", "Erasure", "HTTPClient", "HTTPServer",
                "Log", "Model", "Needles", "Platform", "Raft", "RaftNode", "ReplicaControl",
                "Replication", "Shards", "Volume", "WireMessages",
            ],
            swiftSettings: checked,
            linkerSettings: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])]),
    ],
    swiftLanguageModes: [.v6]
)
