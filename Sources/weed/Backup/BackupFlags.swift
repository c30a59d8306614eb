internal import Backup
internal import ClusterClient
internal import Flags
internal import Model

/// `-volumeId` and `-collection` of `weed backup` and `weed restore`.
struct ScopeFlags: Sendable {
    /// The value of `-volumeId`; -1, the default as in SeaweedFS, selects all volumes.
    private let number: Int
    private let collection: String?

    init(_ flags: FlagReader) {
        number = flags.value("volumeId", default: -1, "Only this volume; -1 is all.")
        collection = flags.optional("collection", "Only the volumes of this collection.")
    }

    func scope() throws(UsageError) -> VolumeScope {
        let volume = VolumeID(exactly: number)
        guard number == -1 || volume ?? 0 > 0 else {
            throw UsageError("-volumeId must be 1 to \(VolumeID.max), or -1 for all volumes")
        }
        return VolumeScope(volume: volume, givenCollection: collection)
    }
}

extension VolumeScope {
    /// Creates the selection of volumes from the values of `-volumeId` and `-collection`.
    init(volume: VolumeID?, givenCollection collection: String?) {
        // With a volume id, an empty collection matches any, as scripts for SeaweedFS expect.
        self.init(volume: volume, collection: volume != nil && collection == "" ? nil : collection)
    }
}

/// `-replication` and `-ttl` of `weed backup` and `weed restore`.
///
/// They are not taken from the environment, where they may have been set for `weed upload`.
struct SettingFlags: Sendable {
    private let replicationText, ttlText: String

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
