package import Model
package import ReplicaControl

/// The part of a volume's row that concerns erasure coding.
///
/// It does not say where shards are. Any intact copy is as good as another, so heartbeats tell.
package struct VolumeEncodings: Sendable, Hashable {
    package struct Entry: Sendable, Hashable {
        package var encoding: Encoding
        /// Whether the shards were verified, so that replicas may use them; else it is *pending*.
        package var isReady: Bool

        package init(_ encoding: Encoding, isReady: Bool) {
            self.encoding = encoding
            self.isReady = isReady
        }
    }

    /// The maximum number of ``listed`` encodings.
    package static let limit = 8
    /// The maximum number of ``retired`` encodings, whose objects may wait years for a prune.
    package static let retiredLimit = 256

    /// The encodings whose shards are kept, oldest first.
    package var listed: [Entry] = []
    /// The encodings whose shards are deleted wherever they appear, oldest first.
    package var retired: [EncodingID] = []
    /// The retired upload that another attempt may list again, and that must not be pruned until this is `nil`.
    package var resumable: Encoding?
    /// The replication setting that a decode restores; `nil` until an encode has raised it.
    package var plainReplication: ReplicaPlacement?
    package var domain = FailureDomain.server
    /// Whether the volume was converted from SeaweedFS's shards, which are obsolete since then.
    package var wasConverted = false
    /// When the volume was last decoded, in Unix seconds, so that it is not encoded again at once.
    package var decodedAt: UInt64?

    package init() {}

    /// What the members are to store; `nil` until an encode has raised the replication setting.
    package var goal: ProtectionGoal? {
        plainReplication.map { ProtectionGoal(domain, plainReplication: $0) }
    }

    /// Whether there is nothing to store.
    package var isEmpty: Bool {
        listed.isEmpty && retired.isEmpty && plainReplication == nil && domain == .server
            && !wasConverted && decodedAt == nil
    }

    package subscript(id: EncodingID) -> Entry? { listed.first { $0.encoding.id == id } }

    /// Lists an encoding or updates its entry; does nothing if the list is full.
    package mutating func list(_ encoding: Encoding, isReady: Bool) {
        let entry = Entry(encoding, isReady: isReady)
        if let index = listed.firstIndex(where: { $0.encoding.id == encoding.id }) {
            listed[index] = entry
        } else if listed.count < VolumeEncodings.limit {
            listed.append(entry)
            retired.removeAll { $0 == encoding.id }
            resumable = nil
        }
    }

    package mutating func retire(_ ids: [EncodingID]) {
        let upload = lastUpload
        listed.removeAll { ids.contains($0.encoding.id) }
        retired = (retired.filter { !ids.contains($0) } + ids).suffix(VolumeEncodings.retiredLimit)
        let hasOtherUpload = listed.contains { $0.encoding.kind == .objects }
        resumable = upload.flatMap { retired.contains($0.id) && !hasOtherUpload ? $0 : nil }
    }

    /// The newest encoding in objects that has a checksum, and of which no prune can have deleted a part.
    package var lastUpload: Encoding? {
        listed.last { $0.encoding.kind == .objects && $0.encoding.isComplete }?.encoding
            ?? resumable
    }

    /// Forgets all encodings, so that no shard is deleted on the word of an outdated row.
    ///
    /// The leader then lists again those that members use.
    package mutating func forget() {
        listed = []
        retired = []
        resumable = nil
    }
}
