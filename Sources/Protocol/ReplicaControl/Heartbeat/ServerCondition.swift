package import Model

/// What a volume server reports about itself as a whole, apart from its identity and its space.
///
/// The value travels unchanged from the server's ``ServerReport`` to the leader's status, and any
/// change causes a heartbeat at once. A new property needs only its place in the heartbeat
/// message, which `ServerCondition+Message.swift` gives it.
package struct ServerCondition: Sendable, Equatable {
    /// The maximum number of ``savedRecords``.
    package static let savedRecordLimit = 1024
    /// The maximum number of ``tierWarnings``.
    package static let tierWarningLimit = 3

    /// Why data directories accept no new volumes, or cannot serve all of their volumes.
    package var problems: [DirectoryProblem] = []
    /// The ids of the directories that accept no new volumes because the leader is draining them.
    ///
    /// This confirms ``ReportReply/closedDirectories``.
    package var closedDirectories: Set<String> = []
    /// The volumes that are sealed, and refuse changes until a leader activates them.
    package var heldVolumes: Set<VolumeID> = []
    /// Whether an operator has closed the server to new volumes.
    package var isInMaintenance = false
    /// The number of times that an operator has changed ``isInMaintenance``.
    package var maintenanceVersion: UInt32 = 0
    /// Why the server cannot replicate writes to other servers, by their `host:port`.
    package var peerFailures: [String: String] = [:]
    package var keyHashes = KeyHashes()
    package var security = SecurityStatus()
    package var clock = ClockStatus()
    /// The volumes of the `.displaced-*` files, and of the `.torn-*` files beside no data file, by path.
    package var savedRecords: [String: VolumeID] = [:]
    /// What endangers some tiered volumes whose objects can still be read.
    package var tierWarnings: [String] = []

    package init() {}

    /// The volumes whose replica is too damaged to be opened.
    package var damagedVolumes: Set<VolumeID> {
        Set(problems.filter { $0.kind == .unopenable }.flatMap(\.volumes))
    }
}
