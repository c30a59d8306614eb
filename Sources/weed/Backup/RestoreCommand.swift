internal import ClusterClient
internal import Flags
internal import Model

/// `weed restore`: what `weed backup` has stored, back into a cluster.
struct RestoreCommand: Runnable {
    static let command = Command(
        "restore", "Restore volumes or files from a backup, or list or verify it.",
        details: """
            weed restore -dir=/backup -list
            weed restore -dir=/backup -verify
            weed restore -dir=/backup
            weed restore -dir=/backup -generation=12 -collection=pics -missing
            weed restore -dir=/backup -generation=12 3,01637037d6

            Volumes that the cluster lacks are created with their ids and replication. One that \
            it has is only compared, unless -missing or -overwrite is given. Nothing is deleted. \
            Every restored file is read back. It exits with 1 if a file of the backup is not in \
            the cluster afterwards.
            """, RestoreCommand.init)

    let admin: AdminFlags
    let directory: String
    let generation: Int?
    let scope: VolumeScope
    let isListing, isVerifying: Bool
    let addsMissing, overwrites, replacesLost: Bool
    let replication: String
    let disk: String?
    let files: [String]

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        directory = flags.path("dir", default: ".", "The backup directory.")
        generation = flags.optional("generation", "The generation; the newest if not given.")
        scope = VolumeScope(flags)
        isListing = flags.isOn("list", "Only list the generations. Needs no cluster.")
        isVerifying = flags.isOn("verify", "Only read and verify the generation. Needs no cluster.")
        addsMissing = flags.isOn(
            "missing", "Put back the files that a volume lacks, also those deleted on purpose.")
        overwrites = flags.isOn(
            "overwrite", "Like -missing, and replace files that were changed or are damaged.")
        replacesLost = flags.isOn(
            "replaceLost", "Restore a volume whose servers are down, giving up its later changes.")
        replication = flags.value(
            "replication", default: "", "Replication of created volumes, in place of the backup's.")
        disk = flags.optional("disk", "Disk type of created volumes, in place of the backup's.")
        files = flags.arguments("fid", isRequired: false, "Only these files, with their chunks.")
    }

    func check() throws {
        try scope.check()
        _ = (try options(), try fileIDs())
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        guard !(isListing && isVerifying) else {
            throw UsageError("give -list or -verify, not both")
        }
        let changes =
            addsMissing || overwrites || replacesLost || !replication.isEmpty || disk != nil
        guard !(isListing || isVerifying) || !changes && files.isEmpty else {
            throw UsageError(
                "-list and -verify restore nothing: they take only -generation, -volumeId and "
                    + "-collection")
        }
        guard files.isEmpty || scope.isEverything else {
            throw UsageError("give file ids, or -volumeId and -collection, not both")
        }
    }

    private func options() throws(UsageError) -> RestoreOptions {
        RestoreOptions(
            addsMissing: addsMissing || overwrites || !files.isEmpty, overwrites: overwrites,
            replacesLost: replacesLost, replication: try ReplicaPlacement(flag: replication),
            diskType: disk)
    }

    private func fileIDs() throws(UsageError) -> [FileID] {
        try files.map { text throws(UsageError) in
            guard let id = try? FileID(text) else {
                throw UsageError("\(ClusterError.badFileID(text))")
            }
            return id
        }
    }

    func run() throws {
        let (options, files, outcomes) = (try options(), try fileIDs(), Outcomes(admin.format))
        let directory = BackupDirectory(path: directory)
        let reader: GenerationReader
        do {
            guard !isListing else {
                return try GenerationList(directory, only: generation, scope).print(
                    as: admin.format)
            }
            reader = try GenerationReader(directory, generation)
            if isVerifying { try reader.verify(scope, outcomes) }
        } catch {
            throw CommandFailure(thrown: error)
        }
        guard !isVerifying else { return try outcomes.finish() }
        try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            try await CommandFailure.catching {
                let run = RestoreRun(cluster: cluster, reader: reader, options: options)
                guard files.isEmpty else { return try await run.restore(files, outcomes) }
                try await run.restore(scope, outcomes)
            }
        }
        try outcomes.finish()
    }
}
