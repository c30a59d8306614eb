/// Why a volume refuses writes.
///
/// Each cause is set and lifted on its own, so that lifting one never lifts another.
struct WriteRestrictions: Sendable {
    /// What restricts writes; of several causes the first is reported.
    enum Cause: Sendable, CaseIterable {
        /// The disk failed: nothing may be written until the volume is opened again.
        case fault
        /// The volume is being deleted or replaced.
        case removal
        /// The data file could only be opened for reading.
        case unwritable
        /// A failed write of SeaweedFS left its `.unavailable` file.
        case unavailable
        /// An operator's wish: what is here is as good as before.
        case mark
        /// `.vif` says so.
        case remembered
        /// The index was rebuilt over damage that compaction leaves behind.
        case damage
    }

    /// What clients are told, and whether they may still delete.
    struct Restriction: Sendable {
        var reason: String
        var canDelete = false
    }

    private var causes: [Cause: Restriction] = [:]
    /// The reason of the first cause, if there is one; deletes are allowed if every cause allows them.
    private(set) var effective: Restriction?

    subscript(cause: Cause) -> Restriction? {
        get { causes[cause] }
        set {
            causes[cause] = newValue
            effective = first(of: Cause.allCases)
            effective?.canDelete = causes.values.allSatisfy(\.canDelete)
        }
    }

    /// Whether the disk failed.
    var isFaulted: Bool { causes[.fault] != nil }

    /// What keeps even replicas from being made equal; the other causes only keep clients away.
    var againstReconciling: Restriction? {
        first(of: [.fault, .removal, .unwritable, .unavailable])
    }

    /// Whether something other than an operator's mark refuses deletes.
    var isFrozen: Bool { causes.contains { $0.key != .mark && !$0.value.canDelete } }

    /// Lifts what an operator can lift.
    mutating func makeWritable() {
        for cause in Cause.allCases where cause != .fault && cause != .unwritable {
            self[cause] = nil
        }
    }

    private func first(of wanted: [Cause]) -> Restriction? {
        wanted.compactMap { causes[$0] }.first
    }
}
