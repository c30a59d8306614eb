package import Model

/// A replica's request that the leader confirm its membership; see `docs/internals/buckets.md`.
package struct LeaseRequest: Sendable, Hashable {
    /// How long a confirmation is valid, counted from the request.
    package static let leaseTime = Duration.seconds(1)
    /// How long a confirmer then keeps changes from going on without the replica.
    ///
    /// The extra tenth allows for clocks that run at different rates.
    package static let promiseTime = Duration.milliseconds(1100)
    /// How long a replica waits for an answer, which outlasts two commits on slow disks.
    package static let timeout = Duration.seconds(3)

    package let volume: VolumeID
    package let directory: DirectoryID
    /// The id of the catalog that has activated the replica.
    package let authority: UInt64

    package init(volume: VolumeID, directory: DirectoryID, authority: UInt64) {
        self.volume = volume
        self.directory = directory
        self.authority = authority
    }
}

/// A volume server's way to ask the leader for a lease.
package protocol LeaseGrantor: Sendable {
    /// Returns whether the leader has confirmed the replica; without a leader, the result is `false`.
    func requestLease(_ request: LeaseRequest) async -> Bool
}
