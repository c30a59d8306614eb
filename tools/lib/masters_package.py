"""The masters' simulation as a small package of its own: it builds in seconds, in release mode too."""

import os
import shutil
import sys

PARTS = ["Sources/Coordination/Raft", "Sources/Coordination/Allocation", "Sources/Support/Model", "Sources/Protocol/ReplicaControl",
         "Sources/C/CPosix", "Sources/Support/Locks", "Tests/Support/RaftSupport", "Tests/Simulation/Masters"]
FEATURES = """let features: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]
"""
PACKAGE = """// swift-tools-version: 6.2
import PackageDescription
""" + FEATURES + """let package = Package(name: "weed", targets: [
    .target(name: "CPosix", path: "Sources/C/CPosix"),
    .target(name: "Locks", dependencies: ["CPosix"], path: "Sources/Support/Locks", swiftSettings: features),
    .target(name: "Model", path: "Sources/Support/Model", swiftSettings: features),
    .target(name: "Raft", dependencies: ["Model"], path: "Sources/Coordination/Raft", swiftSettings: features),
    .target(name: "ReplicaControl", dependencies: ["Model"], path: "Sources/Protocol/ReplicaControl", swiftSettings: features),
    .target(name: "Allocation", dependencies: ["Model", "ReplicaControl"], path: "Sources/Coordination/Allocation", swiftSettings: features),
    .target(
        name: "RaftSupport", dependencies: ["Raft"], path: "Tests/Support/RaftSupport",
        swiftSettings: features),
    .testTarget(
        name: "SimulationTests", dependencies: ["Raft", "RaftSupport", "Allocation", "Locks", "Model"],
        path: "Tests/Simulation/Masters", swiftSettings: features),
], swiftLanguageModes: [.v6])
"""


def put(root, base, copies):
    """Makes the package in `base`, of copies of the sources or of links to them."""
    for part in PARTS:
        place = os.path.join(base, part)
        os.makedirs(os.path.dirname(place), exist_ok=True)
        if copies:
            shutil.copytree(os.path.join(root, part), place)
        elif not os.path.lexists(place):
            os.symlink(os.path.join(root, part), place)
    manifest = os.path.join(base, "Package.swift")
    # written anew it would be compiled anew
    if not os.path.exists(manifest) or open(manifest).read() != PACKAGE:
        with open(manifest, "w") as package:
            package.write(PACKAGE)


if __name__ == "__main__":
    put(os.getcwd(), os.path.join(os.getcwd(), sys.argv[1]), copies=False)
