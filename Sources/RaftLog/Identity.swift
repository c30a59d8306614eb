import Model
import Raft
import Platform

/// The text file `IDENTITY`, which preserves a master's node id and cluster id even if its Raft log
/// is lost.
///
/// ```
/// node 0123456789abcdef
/// cluster 01234567-89ab-4def-8123-456789abcdef
/// created 2026-01-03T10:11:12Z
/// ```
/// The file says `cluster none` until the node belongs to a cluster.
struct Identity: Equatable {
    static let fileName = "IDENTITY"
    var node: UInt64
    var cluster: ClusterID?
    var created: String

    var clusterText: String { cluster?.description ?? "none" }

    var text: String {
        "node \(Hexadecimal.text(node))\ncluster \(clusterText)\ncreated \(created)\n"
    }

    /// The directory's identity, `nil` if it has none.
    static func load(_ directory: String, _ disk: PosixDisk) throws(RaftLogError) -> Identity? {
        let path = directory + "/" + fileName
        let bytes: [UInt8]
        do throws(DiskError) {
            bytes = try disk.readFile(path, limit: 4096)
        } catch {
            if error.isNotFound { return nil }
            throw RaftLogError(error)
        }
        return try parse(String(decoding: bytes, as: UTF8.self), path: path)
    }

    static func parse(_ text: String, path: String) throws(RaftLogError) -> Identity {
        var fields: [Substring: Substring] = [:]
        for line in text.split(separator: "\n") {
            guard let space = line.firstIndex(of: " ") else { continue }
            fields[line[..<space]] = line[line.index(after: space)...]
        }
        guard let node = fields["node"].flatMap({ Hexadecimal.parse($0) }) else {
            throw .unreadableIdentity(path: path, reason: "no line 'node <16 hex digits>'")
        }
        guard let clusterText = fields["cluster"] else {
            throw .unreadableIdentity(path: path, reason: "no line 'cluster <id or none>'")
        }
        let cluster = ClusterID(String(clusterText))
        guard cluster != nil || clusterText == "none" else {
            throw .unreadableIdentity(path: path, reason: "invalid id in 'cluster \(clusterText)'")
        }
        return Identity(
            node: node, cluster: cluster, created: fields["created"].map(String.init) ?? "unknown")
    }

    /// Replaces the file durably.
    func store(_ directory: String, _ disk: PosixDisk) throws(RaftLogError) {
        do throws(DiskError) {
            let path = directory + "/" + Self.fileName
            let owner = FileOwner(of: path) ?? FileOwner(of: directory + "/data.mdb")
            try disk.replaceFile(path, in: directory, with: Array(text.utf8))
            owner?.give(path)
        } catch {
            throw RaftLogError(error)
        }
    }

    /// Returns the current time, formatted like `2026-01-03T10:11:12Z`.
    static func now() -> String { Timestamp(seconds: WallClock.seconds).utcText }
}
