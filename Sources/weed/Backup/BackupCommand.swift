internal import ClusterClient
internal import Flags
internal import Model

/// `weed backup`: a generation of a running cluster's volumes in a directory.
struct BackupCommand: Runnable {
    static let command = Command(
        "backup", "Back up a volume, a collection or the cluster to a directory.",
        details: """
            weed backup -dir=/backup
            weed backup -dir=/backup -collection=pics -generations=30 -limitMBps=50

            Each run makes a generation, and copies only what was appended since the last one. An \
            interrupted run is continued. It exits with 1 if a volume was not backed up whole. \
            `weed restore` lists, verifies and restores generations.
            """, BackupCommand.init)

    let masters: MasterList
    let directory: String
    let scope: VolumeScope
    let generations: Int?
    let megabytesPerSecond: Int
    let isFull: Bool
    let replication, ttl: String
    let output: OutputFormat

    init(_ flags: FlagReader) {
        masters = flags.value(
            "master", or: "server", default: .standard,
            "Comma-separated host:port of one or more masters.")
        directory = flags.path("dir", default: ".", "The backup directory; created if necessary.")
        scope = VolumeScope(flags)
        generations = flags.optional(
            "generations",
            "Generations to keep of each volume. The directory remembers it; at first it is "
                + "\(BackupOptions.usualGenerations).")
        megabytesPerSecond = flags.value(
            "limitMBps", default: 0, "Transfer rate limit in MB/s; 0 is unlimited.")
        isFull = flags.isOn(
            "full", "Copy everything again, sharing nothing with earlier generations.")
        replication = flags.value(
            "replication", default: "", "Replication of the backup, in place of the volume's.")
        ttl = flags.value(
            "ttl", default: "", "TTL of the backup, such as 3d, in place of the volume's.")
        output = OutputFormat(flags)
    }

    func check() throws { _ = try options() }

    private func options() throws(UsageError) -> BackupOptions {
        try scope.check()
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        guard (1...100_000).contains(generations ?? 1) else {
            throw UsageError("-generations must be 1 to 100000")
        }
        guard (0...1_000_000).contains(megabytesPerSecond) else {
            throw UsageError("-limitMBps must be 0 (no limit) to 1000000")
        }
        var options = BackupOptions(
            scope: scope, generations: generations, bytesPerSecond: megabytesPerSecond << 20,
            isFull: isFull, replication: try ReplicaPlacement(flag: replication))
        do throws(TimeToLiveError) {
            if !ttl.isEmpty { options.ttl = try TimeToLive(parsing: ttl) }
        } catch {
            throw UsageError("-ttl: \(error)")
        }
        return options
    }

    func run() throws {
        let (options, outcomes) = (try options(), Outcomes(output))
        let directory = BackupDirectory(path: directory)
        let generation = try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            try await CommandFailure.catching {
                let lock = try directory.lock()
                defer { withExtendedLifetime(lock) {} }
                var run = try await BackupRun(cluster, directory, options, outcomes)
                try await run.run()
                return run.generation.number
            }
        }
        try outcomes.finish()
        if output == .text { Terminal.out("generation \(generation) is complete") }
    }
}
