/// What a replica remembers of its past, so that a vacuum does not make it look new.
package struct ReplicaHistory: Sendable, Hashable {
    /// The Unix second of the first file; 0 if there is none, or the server does not report it.
    package var firstWrite: UInt64
    /// The largest size that the replica had before a vacuum.
    package var formerSize: UInt64

    package init(firstWrite: UInt64 = 0, formerSize: UInt64 = 0) {
        self.firstWrite = firstWrite
        self.formerSize = formerSize
    }
}
