import Model
import Needles
import ReplicaControl

/// Takes a late replica's versions, but only of keys that have not changed here since it was left out.
///
/// The place of a record shows that without a clock. Append times cannot, because those of a
/// replica stay in the future once its clock has been ahead.
struct LateChanges {
    /// The most keys for which the data file is read once.
    private static let batchLimit = 1 << 18

    private let access: ReplicaAccess
    private let offset: UInt64
    /// The keys in which the late replica would win by its times.
    private var contested: [ReplicaDiff.Row] = []

    /// `offset` is the end that the local data file had when the volume went on without the replica.
    init(_ access: ReplicaAccess, keepingOwnFrom offset: UInt64) {
        self.access = access
        self.offset = offset
    }

    /// Takes a page of differences, which may wait until ``flush(to:)``.
    mutating func add(_ rows: [ReplicaDiff.Row], to copier: inout DifferenceCopier)
        async throws(StepError)
    {
        contested += rows.filter { DifferenceCopier.latest($0) != nil }
        if contested.count >= Self.batchLimit { try await flush(to: &copier) }
    }

    /// Copies the versions that win.
    mutating func flush(to copier: inout DifferenceCopier) async throws(StepError) {
        let rows = exchange(&contested, with: [])
        guard !rows.isEmpty else { return }
        let changed = try await access.run(isLong: true) { [offset] volume in
            try volume.keys(among: Set(rows.map(\.key)), recordedFrom: offset)
        }
        for page in rows.filter({ !changed.contains($0.key) }).batches(of: PeerRead.keyLimit) {
            try await copier.copy(Array(page), takesLatest: true)
        }
    }
}
