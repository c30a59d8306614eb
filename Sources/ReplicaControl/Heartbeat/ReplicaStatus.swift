package import Model

/// Numbers the reconfigurations of one volume; 0 comes before the first.
package typealias Epoch = UInt64

/// No volume reaches this epoch, so a stored epoch above it belongs to another authority.
package let epochLimit: Epoch = 1 << 40

/// Random and never 0; a replica gets a new one whenever it is opened or its masters' authority changes.
///
/// A directive names it, so none that was meant for an earlier life of the replica has any effect.
package typealias OpenID = UInt64

/// What a replica does with changes.
package enum ReplicaPhase: UInt8, Sendable, CaseIterable {
    /// It waits for the masters.
    case inactive = 0
    /// It has stopped for a reconfiguration.
    case fenced = 1
    /// It is the only replica and needs no master.
    case single = 2
    /// It takes changes in its epoch, together with the other members.
    case active = 3
    /// It replicates as SeaweedFS does, with hints.
    case compatibility = 4
    /// A change failed between members, so it waits for a new epoch.
    case suspended = 5

    /// Whether it takes changes.
    package var isServing: Bool { self == .single || self == .active || self == .compatibility }
}

/// What a replica says of itself, in heartbeats and in replies to directives.
package struct ReplicaStatus: Sendable, Hashable {
    package var openID: OpenID
    /// The newest epoch that it has seen since it opened.
    package var epoch: Epoch = 0
    package var phase = ReplicaPhase.inactive
    /// It was activated since it opened, so its disk cannot have been swapped.
    package var isWitness = false
    /// It took changes outside an epoch, which other replicas may lack.
    package var hasUnreplicatedChanges = false
    /// Its digest is known.
    package var hasFingerprints = false
    /// Its index was rebuilt over damage of unknown content.
    package var isIncomplete = false
    /// Files that are known to be damaged.
    package var damagedFiles: UInt32 = 0
    /// Hints that wait for replay.
    package var hints: UInt32 = 0
    /// The replication that `VolumeConfigure` set and no activation has confirmed yet.
    package var configured: ReplicaPlacement?
    /// The ``Standby/id`` of the notice in effect; 0 without one.
    package var standby: UInt64 = 0
    /// When its last complete scrub began, in unix seconds; 0 before the first.
    package var scrubbedAt: UInt64 = 0
    /// Some record was not read within its server's scrub period.
    package var isScrubOverdue = false

    // The rest comes from the replica file, and is no part of a list's digest: masters of 0.2 do not read it.

    /// It was allowed to take changes from clients at some time.
    package var wasActive = false
    /// The masters' authority plus the last epoch in which it was a member; 0 for none.
    package var storedEpoch: UInt64 = 0
    /// The checksum of the id of the directory that its files came from; 0 if they were made where they are.
    package var movedFrom: UInt64 = 0
    /// Its server runs 0.2, which keeps no replica file and counts no deletes in a comparison.
    package var isEarlierRelease = false

    package init(openID: OpenID) { self.openID = openID }
}

/// Why a volume server lacks a volume that it has or had.
package enum Absence: UInt8, Sendable, CaseIterable {
    /// It is being opened or copied.
    case opening = 0
    /// An operator unmounted it.
    case unmounted = 1
    /// It could not be opened.
    case failed = 2
    /// Its TTL has run out.
    case expired = 3
    /// A server that takes no directives stopped listing it: a tool deleted or unmounted it.
    case removed = 4
}

/// The content of a replica in two words; equal for replicas with the same live files.
package struct ReplicaDigest: Sendable, Hashable {
    /// The wrapping sum of the files' fingerprints.
    package var sum: UInt64
    package var files: UInt64

    package init(sum: UInt64 = 0, files: UInt64 = 0) {
        self.sum = sum
        self.files = files
    }
}
