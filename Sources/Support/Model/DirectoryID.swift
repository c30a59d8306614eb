/// Identifies a data directory, or a whole server whose directories have no persistent ids.
///
/// It is a 64-bit hash of the persistent id, so that a million of them fit into a Raft snapshot.
package struct DirectoryID: Sendable, Hashable, Comparable {
    package let bits: UInt64

    package init(bits: UInt64) { self.bits = bits }

    /// Hashes a persistent id with 64-bit FNV-1a.
    package init(_ id: String) { bits = id.stableHash }

    package static func < (one: DirectoryID, other: DirectoryID) -> Bool { one.bits < other.bits }
}
