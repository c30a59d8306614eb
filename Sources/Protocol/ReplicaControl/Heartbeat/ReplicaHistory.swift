package import Model

/// What a replica remembers of its past, so that no vacuum or election makes it look new.
package struct ReplicaHistory: Sendable, Hashable {
    /// The Unix second of the first file; 0 if there is none, or the server does not report it.
    package var firstWrite: UInt64
    /// The largest size that the replica had before a vacuum.
    package var formerSize: UInt64
    /// The recent deletes whose files the replica still has; only heartbeats list them.
    package var deletes = DeleteLog()

    package init(firstWrite: UInt64 = 0, formerSize: UInt64 = 0) {
        self.firstWrite = firstWrite
        self.formerSize = formerSize
    }
}
