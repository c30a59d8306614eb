public import Raft
import LMDB
import Platform

/// What can be done with a master's directory while no master runs there.
///
/// Everything takes the directory's lock, and refuses with a text that says what is in the way.
public enum RaftOffline {
    /// Notes another address of a node, for its next start.
    ///
    /// Writes hints, and for the directory's own node how it wants to be reached; never the log, so
    /// it cannot part this node from the others. Refuses nodes that are no members.
    public static func readdress(
        _ directory: String, node: NodeID, to address: String
    ) throws(RaftLogError) {
        let log = try RaftLog(directory: directory, .existing)
        defer { log.close() }
        let (members, _) = try log.load().newestMembership
        guard node == log.nodeID || members[node] != nil else {
            let known = members.members.map { "\(Hexadecimal.text($0.id)) (\($0.address))" }
            throw .refused(
                path: directory,
                reason: "node \(Hexadecimal.text(node)) is not a member; the members are "
                    + (known.isEmpty ? "unknown" : known.joined(separator: ", ")))
        }
        let now = UInt64(WallClock.seconds)
        if node == log.nodeID {
            let version = try log.advertise?.version ?? members[node]?.addressVersion ?? 0
            try log.setAdvertise(
                AdvertiseRecord(
                    address: address, version: max(version, members[node]?.addressVersion ?? 0) + 1,
                    date: now, source: .command))
        }
        try log.remember([
            RecordedHint(node: node, address: address, date: now, source: .command)
        ])
    }

    /// Moves a master's directory aside, durably, and returns its new name.
    ///
    /// The next start there begins as a new node. Works whatever state the log is in.
    public static func reset(_ directory: String) throws(RaftLogError) -> String {
        let disk = PosixDisk()
        guard RaftLog.holdsMaster(directory, disk) else { throw .blankDirectory(directory) }
        let lock = try RaftLog.takeLock(directory)
        defer { withExtendedLifetime(lock) {} }
        var path = directory[...]
        while path.utf8.count > 1, path.hasSuffix("/") { path.removeLast() }
        let stamp = Identity.now().filter { $0 != "-" && $0 != ":" }
        var name = "\(path).reset-\(stamp)"
        // Ends: each round that finds the name taken counts a directory that is there.
        var count = 1
        while disk.exists(name) {
            count += 1
            name = "\(path).reset-\(stamp)-\(count)"
        }
        do throws(DiskError) {
            try disk.rename(String(path), to: name)
            try disk.syncDirectory(RaftLog.parent(directory))
        } catch {
            throw RaftLogError(error)
        }
        return name
    }
}
