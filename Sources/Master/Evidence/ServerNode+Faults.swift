package import Model
import ReplicaControl

/// What status needs to know about a server's faults.
extension ServerNode {
    /// Whether heartbeats have arrived since the leader's pings began to fail.
    private var isOnlyUnreachable: Bool {
        pings.isUnreachable && pings.firstMissAt != heartbeatCount
            && silentSeconds < Self.silenceLimit
    }

    /// Why a silent server counts as such, as the predicate of a sentence.
    package var silence: String {
        if isOnlyUnreachable {
            return "sends heartbeats, but the leader cannot call its port \(grpcPort)"
        }
        return silentSeconds < Self.silenceLimit
            ? "answers no ping" : "has sent no heartbeat for \(Self.silenceLimit) s"
    }

    /// What keeps the server as a whole from its work, as the predicate of a sentence.
    package var fault: String? {
        if isSilent { return isOnlyUnreachable ? silence : "is not responding" }
        if isLeaving { return "is stopping" }
        if brokenLink != nil { return "cannot exchange changes with another server" }
        let isUnexplained = creationFailure?.isRecent == true && condition.problems.isEmpty
        return isUnexplained ? "has failed to create a volume" : nil
    }

    /// Returns whether a directory refuses writes although it has room, as a hung or read-only disk does.
    package func isFailing(disk: UInt32) -> Bool {
        guard storage.rooms[disk]?.lacksAtMostSpace == false else { return false }
        // A drained directory reports the same room as a failing one, but no problem.
        return condition.closedDirectories.isEmpty
            || condition.problems.contains {
                $0.kind == .unwritable && $0.directory == path(Int(disk))
            }
    }

    /// Why the disk of a disk server is absent or takes no writes; a lack of space is no failure.
    package var ownDiskFailure: String? {
        guard ownDisk != nil else { return nil }
        if lacksOwnDisk { return condition.problems.first?.text ?? "" }
        return isFailing(disk: 0) ? condition.problems.first { $0.kind == .unwritable }?.text : nil
    }

    /// Returns the path of a directory if all of a disk type are withdrawn or failing.
    func failedDisk(_ diskType: String) -> String? {
        if ownDiskFailure != nil { return path(0) }
        guard !storage.rooms.isEmpty, condition.closedDirectories.isEmpty,
            usableDirectories(diskType).allSatisfy({ isFailing(disk: $0.number) })
        else { return nil }
        return storage.directories(diskType).min().map { path(Int($0)) }
    }

    /// Whether a disk has failed, is absent, or refuses writes although it has room.
    package var hasFailingDisk: Bool {
        condition.problems.contains {
            [.failed, .unusable].contains($0.kind) || ($0.kind == .unwritable && !isLackOfSpace($0))
        }
    }

    /// Returns whether a problem is that of a disk which is only full.
    package func isLackOfSpace(_ problem: DirectoryProblem) -> Bool {
        guard problem.kind == .unwritable, let disk = paths.firstIndex(of: problem.directory)
        else { return false }
        return !isFailing(disk: UInt32(disk))
    }
}
