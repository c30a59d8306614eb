/// Builds and classifies the messages in which a volume server reports directory problems.
///
/// Heartbeats carry them as text, and the master acts on key phrases. Those phrases are therefore
/// part of the protocol, and must be written and matched only here.
package enum DirectoryProblem {
    private static let unusablePrefix = "not used"
    private static let notServed = "not served"
    private static let unavailable = "is unavailable"
    private static let separator = "; "

    package static func unusable(_ reason: String) -> String {
        "\(unusablePrefix), and its volumes are \(notServed): \(reason); restart the server once that is fixed"
    }

    package static func unsupported(volumes: String) -> String {
        "\(notServed), as erasure-coded or in a remote tier: volumes \(volumes)"
    }

    package static func unopenable(_ id: VolumeID, _ reason: String) -> String {
        "volume \(id) \(unavailable): \(reason)"
    }

    /// Returns the message for `files` that duplicate volumes which the server already has.
    package static func duplicates(files: String) -> String {
        "\(notServed), because the server has another copy of the volume: \(files)"
    }

    package static func missing(volumes: String, in path: String) -> String {
        "volumes \(volumes) were in this directory and are missing: mount its disk and restart the "
            + "server, or wait until they are repaired from other replicas; to accept their loss, run "
            + "weed volume forget or, if the masters keep no catalog, remove "
            + "\(path)/\(DirectoryRecord.missingListName)"
    }

    /// Returns whether a problem message implies that the server has volumes which it does not
    /// serve.
    ///
    /// `place` is the key under which the heartbeat carried the message; see ``ProblemPlace``.
    package static func hidesContent(_ report: String, at place: String) -> Bool {
        report.hasPrefix(unusablePrefix) || report.contains(notServed)
            || report.contains(unavailable)
            // Release 0.1 uses this phrase for a volume that it cannot open.
            || report.contains("cannot be used") && ProblemPlace.isVolumes(place)
    }

    /// Returns `report` without a trailing ``missing(volumes:in:)`` message.
    package static func withoutMissingVolumes(_ report: String) -> String {
        guard report.hasSuffix(DirectoryRecord.missingListName) else { return report }
        return report.split(separator: separator).dropLast(2).joined(separator: separator)
    }
}
