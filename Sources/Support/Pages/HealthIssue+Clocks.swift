package import Model

extension HealthIssue {
    /// Returns the issue for clocks that differ; each of `differences` names two machines.
    package static func unequalClocks(_ differences: [String]) -> HealthIssue {
        HealthIssue(
            .attention, "Clocks differ: tokens may be refused, and files may seem expired",
            reasons: differences,
            remedy: "Set the right time on these machines, and check their time service. Until "
                + "then, files with a TTL are deleted by the earliest clock.")
    }

    /// Returns the issue for clocks that have jumped ahead by some seconds, and are not trusted yet.
    ///
    /// `volumes` may list a volume once for each of its replicas.
    package static func clockJump(
        _ jumps: [(String, Int64)], isSuspect: Bool, confirmAt server: String?,
        volumes: [VolumeInfo]
    ) -> HealthIssue {
        let command = confirmation(at: server ?? "<volume server>")
        let counts = Dictionary(
            volumes.filter { !$0.ttl.isNone }.map { ($0.id, $0.fileCount) }, uniquingKeysWith: max)
        return HealthIssue(
            isSuspect ? .attention : .note, "A clock has jumped: expired files are kept for now",
            reasons: jumps.map { "\($0) jumped ahead by \(Quantity.time($1))" }.limited,
            remedy:
                "Check the time there with `date -u`. If it is wrong, correct it. If it is right, "
                + "it is trusted within an hour. To delete at once all that has expired by it, "
                + "including files uploaded while the clock was behind, which is up to "
                + "\(Quantity.count(counts.values.reduce(0, +), "file")) in "
                + "\(Quantity.count(counts.count, "volume")) with a TTL, and any other file that has "
                + "one: `\(command)`")
    }

    /// Returns the note about the volume servers that leave some seconds out of their data's age.
    package static func uncountedTime(_ all: [(server: String, seconds: Int64)]) -> HealthIssue? {
        let gaps = all.filter { $0.seconds > 0 }
        guard let first = gaps.first else { return nil }
        return HealthIssue(
            .note, "A clock has skipped over a week: older files and objects expire later",
            reasons: gaps.map {
                "volume server \($0.server) does not count \(Quantity.time($0.seconds))"
            }.limited,
            remedy:
                "No machine has seen that time pass. Check the time with `date -u`. If it is wrong, "
                + "correct it. If it is right, as after a long shutdown, this deletes all that has "
                + "expired by it, in the whole cluster: `\(confirmation(at: first.server))`")
    }

    private static func confirmation(at server: String) -> String {
        "curl -X POST \(server)/clock/confirm"
    }
}
