package import Model
package import ReplicaControl
package import WireMessages

extension ServerCondition {
    /// The largest clock difference that is accepted from a server, so that sums cannot overflow.
    private static let clockLimit: Int64 = 1 << 40
    /// The most numbers of witnessed time that are kept; a longer list is malformed anyway.
    private static let witnessedLimit = 64

    /// Returns the condition after a heartbeat message, which leaves unchanged what it omits.
    ///
    /// Any message can change the maintenance mode, because SeaweedFS reports that separately.
    package func updated(by message: MasterPb_Heartbeat) -> ServerCondition {
        var new = self
        if message.hasState {
            new.isInMaintenance = message.state.maintenance
            new.maintenanceVersion = message.state.version
        }
        guard message.hasSummary else { return new }
        new.problems = message.reportedProblems
        new.closedDirectories = Set(message.closedDirectories)
        new.heldVolumes = Set(message.heldVolumes)
        new.peerFailures = message.peerFailures
        new.keyHashes = KeyHashes(write: message.keyMarks, read: message.readKeyMarks)
        new.security = SecurityStatus(
            hasFailedReload: message.isReloadFailing,
            hasExpiringCertificate: message.isCertificateExpiring,
            takesPublicUploads: message.takesPublicUploads,
            takesOnlyLocalUploads: message.takesOnlyLocalUploads)
        new.clock.lead = min(max(message.clockLeadSeconds, -Self.clockLimit), Self.clockLimit)
        new.clock.jump = min(max(message.clockJumpSeconds, 0), Self.clockLimit)
        new.clock.isIndependent = message.isClockIndependent
        new.clock.uncounted = min(max(message.clockUncountedSeconds, 0), Self.clockLimit)
        new.clock.witnessed = Array(message.witnessedTime.prefix(Self.witnessedLimit))
        new.savedRecords = message.savedRecords
        new.tierWarnings = Array(message.tierWarnings.prefix(Self.tierWarningLimit))
        return new
    }

    /// Writes the whole condition into a heartbeat message.
    package func write(to message: inout MasterPb_Heartbeat) {
        message.state = .with {
            $0.maintenance = isInMaintenance
            $0.version = maintenanceVersion
        }
        message.reportedProblems = problems
        message.closedDirectories = closedDirectories.sorted()
        message.heldVolumes = heldVolumes.sorted()
        message.peerFailures = peerFailures
        message.keyMarks = keyHashes.write
        message.readKeyMarks = keyHashes.read
        message.isReloadFailing = security.hasFailedReload
        message.isCertificateExpiring = security.hasExpiringCertificate
        message.takesPublicUploads = security.takesPublicUploads
        message.takesOnlyLocalUploads = security.takesOnlyLocalUploads
        message.clockLeadSeconds = clock.lead
        message.clockJumpSeconds = clock.jump
        message.isClockIndependent = clock.isIndependent
        message.clockUncountedSeconds = clock.uncounted
        message.witnessedTime = clock.witnessed
        message.savedRecords = savedRecords
        message.tierWarnings = tierWarnings
    }
}

extension MasterPb_Heartbeat {
    /// Whether the message describes the whole server, rather than only what has changed.
    package var hasSummary: Bool { grpcPort > 0 || !maxVolumeCounts.isEmpty }

    /// The problems of the server's directories.
    package var reportedProblems: [DirectoryProblem] {
        get {
            problems.map {
                DirectoryProblem(
                    .init(rawValue: $0.kind) ?? .unknown, in: $0.directory, $0.text,
                    volumes: $0.volumeIds)
            }
        }
        set {
            problems = newValue.map { problem in
                .with {
                    $0.kind = problem.kind.rawValue
                    $0.directory = problem.directory
                    $0.text = problem.text
                    $0.volumeIds = problem.volumes
                }
            }
        }
    }
}
