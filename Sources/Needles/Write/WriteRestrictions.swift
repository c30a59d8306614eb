import Model

/// Why a volume refuses writes.
///
/// Each cause is set and lifted on its own, so that lifting one never lifts another.
struct WriteRestrictions: Sendable {
    /// The causes of a restriction, in order of reporting priority.
    enum Cause: Sendable, CaseIterable {
        /// The disk failed: nothing may be written until a ``FailedAppend`` is undone, or the volume is reopened.
        case fault
        /// The volume is being deleted or replaced.
        case removal
        /// The data file could only be opened for reading.
        case unwritable
        /// SeaweedFS reads a remote copy of the data file, which would hide any change.
        case tiered
        /// The volume has an `.unavailable` marker file, which SeaweedFS creates after a failed
        /// write.
        case unavailable
        /// An operator marked the volume read-only.
        case mark
        /// The `.vif` file marks the volume read-only.
        case remembered
        /// An index rebuild found damage; compaction lifts this restriction.
        case damage
    }

    /// The message for clients, and whether they may still delete.
    struct Restriction: Sendable {
        var reason: String
        var canDelete = false
    }

    private var causes: [Cause: Restriction] = [:]
    /// The combined restriction, or `nil` if the volume is writable.
    ///
    /// Its message is that of the cause with the highest priority. It allows deletes only if every
    /// cause does.
    private(set) var effective: Restriction?

    subscript(cause: Cause) -> Restriction? {
        get { causes[cause] }
        set {
            causes[cause] = newValue
            effective = first(of: Cause.allCases)
            effective?.canDelete = causes.values.allSatisfy(\.canDelete)
        }
    }

    var isFaulted: Bool { causes[.fault] != nil }

    /// The restriction that prevents even reconciliation; other causes apply only to clients.
    var againstReconciling: Restriction? {
        first(of: [.fault, .removal, .unwritable, .tiered, .unavailable])
    }

    /// Whether something other than an operator's mark, new or remembered, refuses deletes.
    var isFrozen: Bool {
        causes.contains { $0.key != .mark && $0.key != .remembered && !$0.value.canDelete }
    }

    /// Throws if the data file must stay as it is, because an index has to fit its remote copy.
    func requireRewritable(_ id: VolumeID) throws(NeedleError) {
        if let tiered = causes[.tiered] { throw .readOnly(id, reason: tiered.reason) }
    }

    /// Lifts every restriction that an operator may override.
    mutating func makeWritable() {
        for cause in Cause.allCases where ![.fault, .removal, .unwritable, .tiered].contains(cause)
        {
            self[cause] = nil
        }
    }

    private func first(of wanted: [Cause]) -> Restriction? {
        wanted.compactMap { causes[$0] }.first
    }
}
