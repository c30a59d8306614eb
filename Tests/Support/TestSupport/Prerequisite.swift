import FoundationEssentials
import Glibc
public import Testing

/// A peer or a privilege that a test needs, and that a machine may lack.
public enum Prerequisite: Sendable {
    /// The binary of SeaweedFS.
    case seaweedFS
    /// The right to mount a tmpfs, which root lacks in most containers.
    case mounts
    /// The right and the tools to mount an ext4 image.
    case loopDevices
    /// The same for XFS and btrfs.
    case xfsAndBtrfs

    /// A prerequisite that is missing although `TEST_STRICT` demands every test.
    struct Missing: Error, CustomStringConvertible {
        let description: String
    }

    var name: String {
        switch self {
        case .seaweedFS: "SeaweedFS, which tools/dev/go-original installs"
        case .mounts: "the right to mount a file system"
        case .loopDevices: "mkfs.ext4 and the right to mount an image"
        case .xfsAndBtrfs: "mkfs.xfs, mkfs.btrfs and the right to mount their images"
        }
    }

    /// Returns whether a test can run, and reports why not; throws instead under `TEST_STRICT=1`.
    func check() throws -> Bool {
        guard let cause = absence else { return true }
        let line = "tests that need \(name): \(cause)"
        let environment = ProcessInfo.processInfo.environment
        guard ["", "0"].contains(environment["TEST_STRICT", default: ""]) else {
            throw Missing(description: "TEST_STRICT is set, and this machine cannot run \(line)")
        }
        print("skipped \(line)")
        // `tools/test` lists the lines of this file, as it does for `tools/lib/skips.py`.
        if let path = environment["TEST_SKIPS"] {
            try Files.write((Files.read(path) ?? []) + Array("\(line)\n".utf8), to: path)
        }
        return false
    }

    private var absence: String? {
        switch self {
        case .seaweedFS: SeaweedFSBinary.absence
        case .mounts: Self.mountFailure
        case .loopDevices: Self.loopFailure
        case .xfsAndBtrfs: Self.xfsOrBtrfsFailure
        }
    }

    private static let mountFailure = failure(of: "mount -t tmpfs tmpfs . && umount -l \"$PWD\"")

    private static let loopFailure = failure(toMount: "ext4", size: "8M")
    private static let xfsOrBtrfsFailure =
        failure(toMount: "xfs", size: "300M") ?? failure(toMount: "btrfs", size: "300M")

    private static func failure(toMount kind: String, size: String) -> String? {
        failure(
            of: "truncate -s \(size) image && mkfs.\(kind) -q image && mkdir top "
                + "&& mount -o loop image top && umount top")
    }

    /// Runs a script in an empty directory, and returns why it failed, if it did.
    private static func failure(of script: String) -> String? {
        do {
            let directory = try TemporaryDirectory("prerequisite")
            defer { withExtendedLifetime(directory) {} }
            try Script.run("/bin/sh", ["-c", "cd \"$0\" && \(script)", directory.path])
            return nil
        } catch {
            return "\(error)"
        }
    }
}

extension Trait where Self == ConditionTrait {
    /// Skips a test with the reason if the prerequisite is missing; with `TEST_STRICT=1` it fails.
    public static func requires(
        _ prerequisite: Prerequisite, sourceLocation: SourceLocation = #_sourceLocation
    ) -> Self {
        .enabled("it needs \(prerequisite.name)", sourceLocation: sourceLocation) {
            try prerequisite.check()
        }
    }
}
