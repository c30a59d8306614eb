import Backup
import ClusterClient
import CommandSupport
import Flags
import Model
import StorageCommands

/// The volumes that `weed backup` and `weed restore` work on.
struct ScopeFlags: Sendable {
    private var numbers: VolumeArguments
    private let collection: String?
    let bucket: ObjectFlags
    /// An argument that names no volume, and so was probably meant as the directory.
    private let stray: String?

    /// Consumes the arguments, so other flags must be read first.
    ///
    /// With `leavesFileIDs`, arguments that look like file ids are left for the caller to read, and
    /// objects can be selected too.
    init(_ flags: FlagReader, leavesFileIDs: Bool = false) {
        collection = flags.optional("collection", VolumeArguments.collectionHelp)
        bucket = ObjectFlags(
            flags, help: "Only the names and data of this S3 bucket.", selectsObjects: leavesFileIDs
        )
        // As in SeaweedFS, `-volumeId=-1` selects every volume.
        numbers = VolumeArguments(flag: flags, all: "-1")
        var stray: String?
        // The closure returns whether to consume the word. A word such as `3,01637037d6` is a file
        // id.
        numbers.readArguments(flags) { word in
            if VolumeArguments.isNumeric(word) { return true }
            if word.first?.isNumber == true, word.contains(",") { return !leavesFileIDs }
            stray = stray ?? word
            return true
        }
        self.stray = stray
    }

    func scope() throws(UsageError) -> VolumeScope {
        if let stray {
            throw UsageError(
                "Unexpected argument '\(stray)'. If it is the backup directory, write "
                    + "-dir=\(stray.shellWord)")
        }
        guard let bucket = try bucket.bucket() else {
            return VolumeScope(ids: try numbers.ids(), givenCollection: collection)
        }
        guard try numbers.ids().isEmpty, collection == nil else {
            throw UsageError("give -bucket, or -volumeId and -collection, not both")
        }
        return VolumeScope(collection: bucket.dataCollection)
    }
}

/// `-replication` and `-ttl` of `weed backup` and `weed restore`.
///
/// They are not taken from the environment, where they may have been set for `weed upload`.
struct SettingFlags: Sendable {
    private let replicationText, ttlText: String

    /// Reads both flags; `replication` and `ttl` are their help texts.
    init(_ flags: FlagReader, replication: String, ttl: String) {
        (replicationText, ttlText) = flags.local {
            ($0.value("replication", default: "", replication), $0.value("ttl", default: "", ttl))
        }
    }

    func replication() throws(UsageError) -> ReplicaPlacement? {
        guard !replicationText.isEmpty else { return nil }
        guard let parsed = try? ReplicaPlacement(parsing: replicationText) else {
            throw UsageError("-replication must be three digits, such as 001")
        }
        return parsed
    }

    func ttl() throws(UsageError) -> TimeToLive? {
        do {
            return ttlText.isEmpty ? nil : try TimeToLive(parsing: ttlText)
        } catch {
            throw UsageError("-ttl: \(error)")
        }
    }

    /// Warns about environment variables for these flags, which are ignored.
    static func warnOfVariables(for flags: [String]) {
        for flag in flags where Weed.variable("WEED_\(flag.uppercased())")?.isEmpty == false {
            Terminal.error(
                "weed: WEED_\(flag.uppercased()) is ignored here; pass -\(flag) if it is meant")
        }
    }
}

extension Preview {
    /// A callback that adds the steps of a backup or a restore.
    var report: VolumeReport { { [self] id, result in add(volume: id) { try result.get() } } }
}

extension Outcomes {
    /// A callback that records the results of a backup or a restore.
    var report: VolumeReport {
        { [self] id, result in
            switch result {
            case .success(let text): done(id, text)
            case .failure(let error): failed(id, error)
            }
        }
    }
}
