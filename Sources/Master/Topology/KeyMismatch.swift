import Model
import ReplicaControl

/// Finds volume servers that would reject tokens because their keys differ from the signer's.
///
/// A server must accept tokens signed by the leader, and by every server with which it shares a
/// volume. The check compares *key marks*, which are short hashes of the token keys. A server
/// reports the mark of its signing key, followed by the marks of the keys that it accepts. A
/// mismatch is therefore found before a write fails, even in compatibility mode, where volume
/// servers do not test each other's tokens.
package enum KeyMismatch {
    /// Returns one message for each server that would reject write tokens.
    ///
    /// `leaderHash` is the mark of the leader's signing key, or 0 if the leader has no key.
    package static func ofWrites(in topology: Topology, leaderHash: UInt32) -> [String] {
        let servers = topology.sortedServers.filter { !$0.condition.keyHashes.write.isEmpty }
        let signers = Dictionary(grouping: servers) { $0.condition.keyHashes.write[0] }
        return servers.filter { $0.condition.keyHashes.write.count > 1 }.compactMap { server in
            let accepted = server.condition.keyHashes.write.dropFirst()
            guard accepted.contains(leaderHash) else {
                return "\(server.url) needs write tokens, and the leader has "
                    + describe(leaderHash)
            }
            for (mark, peers) in signers.sorted(by: { $0.key < $1.key })
            where !accepted.contains(mark) {
                guard let peer = peers.first(where: { sharesVolume($0, server) }) else { continue }
                return "\(server.url) needs write tokens, and \(peer.url) has " + describe(mark)
            }
            return nil
        }
    }

    /// Returns one message for each server that would reject the leader's read tokens.
    ///
    /// A leader without a key is no fault, because applications may sign these tokens themselves.
    package static func ofReads(in topology: Topology, leaderHash: UInt32) -> [String] {
        guard leaderHash != 0 else { return [] }
        return topology.sortedServers.filter {
            let accepted = $0.condition.keyHashes.read.dropFirst()
            return !accepted.isEmpty && !accepted.contains(leaderHash)
        }.map { "\($0.url) needs read tokens, and the leader has another key" }
    }

    /// Returns the volume servers that would reject the tokens of a gateway whose key has this mark.
    ///
    /// A server checks those tokens with its write keys, or with its read keys if it has none.
    package static func servers(rejectingGateway mark: UInt32, in topology: Topology) -> [String] {
        topology.sortedServers.filter { server in
            let hashes = server.condition.keyHashes
            let accepted = ((hashes.write.first ?? 0) != 0 ? hashes.write : hashes.read).dropFirst()
            return !accepted.isEmpty && !accepted.contains(mark)
        }.map(\.url)
    }

    private static func describe(_ mark: UInt32) -> String { mark == 0 ? "no key" : "another key" }

    private static func sharesVolume(_ one: ServerNode, _ other: ServerNode) -> Bool {
        one.volumes.values.contains {
            $0.info.replication.copies > 1 && other.volumes[$0.info.id] != nil
        }
    }
}
