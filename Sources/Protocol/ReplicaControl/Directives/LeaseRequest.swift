package import Model

/// A replica's request that the leader confirm its membership; see `docs/internals/replication.md`.
package struct LeaseRequest: Sendable, Hashable {
    /// How long a confirmation is valid, counted from the request.
    package static let leaseTime = Duration.seconds(1)
    /// How long a confirmer then keeps changes from going on without the replica.
    ///
    /// The extra tenth allows for clocks that run at different rates.
    package static let promiseTime = Duration.milliseconds(1100)
    /// How long a replica waits for an answer, which outlasts two commits on slow disks.
    package static let timeout = Duration.seconds(3)

    /// The number of masters from which they outlive any one machine, so that reads by id need a lease.
    package static let leastMasters = 3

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

/// The confirmation that a replica is a member.
package struct LeaseGrant: Sendable, Hashable {
    /// A number that the confirmer changes whenever it stops confirming any replica of the holder.
    ///
    /// A grant therefore extends all earlier ones of its term. Release 0.7 has no terms, and sends 0.
    package let term: UInt64

    package init(term: UInt64) { self.term = term }
}

/// A volume server's way to ask the leader for a lease.
package protocol LeaseGrantor: Sendable {
    /// The number of masters that the server knows, also from before its start.
    var masterCount: Int { get }
    /// Returns the leader's confirmation of the replica; without a leader, the result is `nil`.
    func requestLease(_ request: LeaseRequest) async -> LeaseGrant?
}
