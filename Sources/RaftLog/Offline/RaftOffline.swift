public import Raft
import LMDB
import Platform

/// Maintenance operations on the directory of a stopped master.
///
/// Each operation takes the directory's lock, and so fails while a master is running.
public enum RaftOffline {
    /// Records a new address of a Raft member or of this node, for use at the next start.
    ///
    /// Only this node's local state changes: the addresses to dial and its advertised address. No
    /// log entry is written, so the log cannot diverge from the other members' logs.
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
    /// The master then starts as a new node. This works even if the log is corrupt.
    public static func reset(_ directory: String) throws(RaftLogError) -> String {
        let disk = PosixDisk()
        guard RaftLog.holdsMaster(directory, disk) else { throw .blankDirectory(directory) }
        let lock = try RaftLog.takeLock(directory)
        defer { withExtendedLifetime(lock) {} }
        var path = directory[...]
        while path.utf8.count > 1, path.hasSuffix("/") { path.removeLast() }
        let timestamp = Identity.now().filter { $0 != "-" && $0 != ":" }
        var name = "\(path).reset-\(timestamp)"
        // The loop terminates, because only finitely many names exist already.
        var count = 1
        while disk.exists(name) {
            count += 1
            name = "\(path).reset-\(timestamp)-\(count)"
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
