internal import Flags
internal import Model

/// The volumes that a backup or a restore is about: one, those of a collection, or all.
struct VolumeScope: Sendable, CustomStringConvertible {
    /// As given; SeaweedFS's default is -1.
    private var number = -1
    /// Empty for the volumes without one.
    private(set) var collection: String?

    /// All volumes.
    init() {}

    init(_ flags: FlagReader) {
        number = flags.value("volumeId", default: -1, "Only this volume; -1 is all.")
        collection = flags.optional("collection", "Only the volumes of this collection.")
        // scripts for SeaweedFS pass an empty one whatever the volume's is
        if number != -1, collection == "" { collection = nil }
    }

    func check() throws(UsageError) {
        guard number == -1 || volume ?? 0 > 0 else {
            throw UsageError("-volumeId must be 1 to \(VolumeID.max), or -1 for all volumes")
        }
    }

    var volume: VolumeID? { VolumeID(exactly: number) }
    var isEverything: Bool { volume == nil && collection == nil }

    func contains(_ name: VolumeName) -> Bool {
        name.id == volume ?? name.id && collection?.isExactly(name.collection) ?? true
    }

    var description: String {
        "volume" + (volume.map { " \($0)" } ?? "")
            + (collection.map { " in collection \"\(Terminal.line($0))\"" } ?? "")
    }
}

extension ReplicaPlacement {
    /// The value of `-replication`; `nil` if that is empty.
    init?(flag text: String) throws(UsageError) {
        guard !text.isEmpty else { return nil }
        guard let parsed = try? ReplicaPlacement(parsing: text) else {
            throw UsageError("-replication must be three digits, such as 001")
        }
        self = parsed
    }
}
