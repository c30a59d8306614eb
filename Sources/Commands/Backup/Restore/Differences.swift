import Model

/// How many files of a volume had each outcome in a restore, and what can be done about them.
struct Differences {
    typealias Outcome = FileRestorer.Outcome

    /// The number of file ids that a message shows for each outcome.
    private static let shownLimit = 10
    /// The number of file ids in one suggested command.
    private static let namedLimit = 100

    private var counts: [Outcome: Int] = [:]
    private var examples: [Outcome: [FileID]] = [:]

    subscript(outcome: Outcome) -> Int { counts[outcome] ?? 0 }

    mutating func add(_ id: FileID, _ outcome: Outcome) {
        counts[outcome, default: 0] += 1
        guard outcome != .same, self[outcome] <= Differences.namedLimit else { return }
        examples[outcome, default: []].append(id)
    }

    /// Whether the cluster had every usable file of the backup, apart from clients' later changes.
    var lackedNothing: Bool {
        [.restored, .missing, .unreadable, .keyInUse].allSatisfy { self[$0] == 0 }
    }

    /// Describes the files with an outcome, or returns `nil` if there are none.
    func summary(of outcome: Outcome) -> String? {
        guard let ids = examples[outcome], let what = Differences.description(of: outcome) else {
            return nil
        }
        let shown = ids.prefix(Differences.shownLimit).map(\.description).joined(separator: " ")
        let more = self[outcome] > Differences.shownLimit ? " ..." : ""
        return "\(self[outcome]) \(what) (\(shown)\(more))"
    }

    private static func description(of outcome: Outcome) -> String? {
        switch outcome {
        case .unreadable: "unreadable in the cluster"
        case .unrestorable: "unreadable in the cluster and not in the backup"
        case .missing: "absent, either lost or deleted before a vacuum"
        case .older: "with an older modification time than in the backup"
        case .changed: "changed since the backup and left so"
        case .deleted: "deleted since the backup and left so"
        case .keyInUse: "not restored"
        case .damaged: "damaged in the backup"
        case .same, .restored, .expired, .failed: nil
        }
    }

    /// Returns the narrowest remedy for the files with an outcome, with its cost.
    ///
    /// Clients' own changes and deletes get none, because undoing them is no repair.
    func remedy(for outcome: Outcome, in backup: VolumeBackup, _ commands: SuggestedCommands)
        -> String?
    {
        func restore(_ flag: String, _ selection: String = "\(backup.volume)") -> String {
            commands.restore(selection, from: backup.generation, [flag])
        }
        let files = Quantity.count(self[outcome], "file")
        switch outcome {
        case .unreadable:
            return "\(restore("-damaged")) replaces only the \(files) with the backup's version"
        case .unrestorable:
            let forBucket = CollectionKind(backup.collection).bucket.map {
                "; in an S3 bucket, which takes no changes by id, "
                    + "\(commands.weed("bucket check \($0)")) lists the objects instead"
            }
            return "\(commands.weed("volume verify \(backup.volume)")) lists the whole ids, under "
                + "which to upload the \(files) again, or to delete them\(forBucket ?? "")"
        case .missing:
            return "only if the volume has lost files, run \(restore("-lost")), which puts back "
                + "\(files), and so revives any of them that a client has deleted"
        case .older:
            let ids = (examples[outcome] ?? []).map(\.description)
            return "only if the volume was rolled back, run "
                + restore("-overwrite", ids.joined(separator: " "))
                + ", which discards the present version of \(Quantity.count(ids.count, "file"))"
        case .keyInUse: return "their keys belong to other files, so restore into an empty cluster"
        default: return nil
        }
    }
}
