import ClusterClient
import Model
import Needles

/// The replica being exported (`primary`), and others opened on demand to replace damaged files.
struct OpenReplicas {
    let primary: ReadOnlyVolume
    /// Whether the damaged files of `primary` can be looked for on other replicas.
    ///
    /// This requires another replica, and that `primary` has no gaps, since a gap hides which files
    /// are affected.
    let canHeal: Bool
    private var others: [ReadOnlyVolume] = []
    private(set) var unopened: ArraySlice<ExportReplica>

    /// Opens the first replica that can be read; throws if none can.
    init(_ replicas: [ExportReplica]) throws {
        var errors: [any Error] = []
        unopened = replicas[...]
        while let replica = unopened.popFirst() {
            let volume: ReadOnlyVolume
            do {
                volume = try replica.open()
            } catch {
                errors.append(error)
                continue
            }
            primary = volume
            canHeal = !unopened.isEmpty && !replica.hasGaps && !volume.hasUnknownLoss
            return
        }
        if errors.count == 1 { throw errors[0] }
        let reasons = errors.isEmpty ? ["none is current"] : errors.map { "\($0)" }
        throw ClientFailure("no replica could be read: \(reasons.joined(separator: "; "))")
    }

    /// A file from another replica; `nil` if none has it intact.
    mutating func readElsewhere(_ key: NeedleKey) -> StoredNeedle? {
        for volume in others {
            if let needle = try? volume.read(key) { return needle }
        }
        while let replica = unopened.popFirst() {
            // Skip a replica that has lost records, since its version of the file may be stale.
            guard !replica.hasGaps, let volume = try? replica.open(), !volume.hasUnknownLoss else {
                continue
            }
            others.append(volume)
            if let needle = try? volume.read(key) { return needle }
        }
        return nil
    }
}
