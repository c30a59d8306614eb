package import Model

/// A volume that a mirror or a restore is going to copy into a cluster.
package struct ArrivingVolume: Sendable, Hashable {
    package var id: VolumeID
    package var collection: String
    /// The size in which the volume arrives, and its size without deleted files.
    package var bytes, liveBytes: UInt64
    package var files: UInt64
    /// The time since the last upload; `nil` if it is not known yet.
    package var ageSeconds: UInt64?
    /// The base of the volume that is copied; `nil` if that has full replicas, or does not tell.
    package var sourceBase: BaseKind?
    /// The settings that the volume brings along; the cluster's defaults and rules supply the others.
    package var replication: ReplicaPlacement?
    package var diskType: String?
    /// Whether the copy has begun and keeps failing, so that no other one should wait for it.
    package var isStalled = false

    package init(id: VolumeID, collection: String, bytes: UInt64, files: UInt64) {
        self.id = id
        self.collection = collection
        self.bytes = bytes
        liveBytes = bytes
        self.files = files
    }
}

/// A leader's estimate of whether some volumes fit into its cluster, once its rules have encoded,
/// moved or tiered them.
package struct RoomForecast: Sendable, Hashable {
    /// The maximum number of volumes in one question.
    package static let volumeLimit = 100_000

    /// The text that says what is lacking; empty if the volumes fit.
    package var shortage = ""
    /// Whether the shortage remains even if the disks are filled without any reserve.
    package var isCertain = false
    /// The volumes that will be encoded, moved or tiered on arrival.
    ///
    /// They should be copied first, because each needs more room during those steps than
    /// afterwards.
    package var withSteps: Set<VolumeID> = []

    package init() {}

    /// Returns the warning for the operator of the cluster `name`, or `nil` if the volumes fit.
    package func warning(about name: String) -> String? {
        guard !shortage.isEmpty else { return nil }
        return "\(name) \(isCertain ? "lacks" : "may lack") room for the copy: \(shortage)"
    }
}

/// Tells a leader which volumes a copier is writing, and asks to begin further ones.
package struct ArrivalRequest: Sendable {
    /// How long a request stays in effect, unless the copier sends another.
    package static let lease = Duration.seconds(15)
    /// The maximum length of each list.
    package static let volumeLimit = 256

    /// A random id of the process that copies.
    package var copier: UInt64
    /// The volumes that are being written, which the leader must not encode, move or tier yet.
    ///
    /// The leader takes any volume that the copier no longer lists for complete.
    package var held: [ArrivingVolume]
    /// The volumes to begin next, in order.
    package var wanted: [ArrivingVolume]
    /// The size of all volumes that have not begun, including the wanted ones.
    package var remainingBytes: UInt64

    package init(
        copier: UInt64, held: [ArrivingVolume] = [], wanted: [ArrivingVolume] = [],
        remainingBytes: UInt64 = 0
    ) {
        self.copier = copier
        self.held = held
        self.wanted = wanted
        self.remainingBytes = remainingBytes
    }
}

/// A leader's answer to an ``ArrivalRequest``.
package struct ArrivalReply: Sendable, Hashable {
    /// How many of the wanted volumes may begin; they count as held from now on.
    package var count: Int
    /// Why the next volume has to wait; empty if it only waits for other copies.
    package var delay = ""
    /// Whether the next volume waits for a step that cannot run, so that an operator may have to
    /// act.
    package var isBlocked = false

    package init(count: Int) { self.count = count }
}
