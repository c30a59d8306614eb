package import Model

/// What a member's server or the leader has promised to the holders of leases.
///
/// A holder has one promise for all its volumes, which each confirmation extends. The promise covers
/// a volume from its first confirmation until it is revoked, and that ends the ``LeaseGrant/term``.
package struct LeaseTerms<Holder: Hashable & Sendable>: Sendable {
    private struct Promise {
        /// The value is 0 after a revocation.
        var term: UInt64 = 0
        var end = Duration.zero
    }

    private enum Coverage {
        case running
        case revoked(end: Duration)
    }

    private var promises: [Holder: Promise] = [:]
    private var volumes: [VolumeID: [Holder: Coverage]] = [:]
    private var nextCleanup = Duration.zero

    package init() {}

    /// Promises that a volume does not go on without `holder` for a while.
    ///
    /// `freshTerm` is a random number, which is used if the holder has no term.
    package mutating func confirm(
        _ holder: Holder, in volume: VolumeID, now: Duration, freshTerm: () -> UInt64
    ) -> LeaseGrant {
        if now >= nextCleanup { forgetEnded(at: now) }
        var promise = promises[holder] ?? Promise()
        if promise.term == 0 { promise.term = max(1, freshTerm()) }
        promise.end = max(promise.end, now + LeaseRequest.promiseTime)
        promises[holder] = promise
        volumes[volume, default: [:]][holder] = .running
        return LeaseGrant(term: promise.term)
    }

    /// Stops extending a volume's leases but those of `kept`, and returns when the last has ended.
    @discardableResult
    package mutating func revoke(in volume: VolumeID, except kept: [Holder]) -> Duration {
        var last = Duration.zero
        for (holder, coverage) in volumes[volume] ?? [:] where !kept.contains(holder) {
            if case .revoked(let end) = coverage {
                last = max(last, end)
            } else if let end = promises[holder]?.end {
                promises[holder]?.term = 0
                volumes[volume]?[holder] = .revoked(end: end)
                last = max(last, end)
            }
        }
        return last
    }

    private mutating func forgetEnded(at now: Duration) {
        nextCleanup = now + .seconds(60)
        promises = promises.filter { $0.value.end > now }
        volumes = volumes.compactMapValues { [promises] holders in
            let kept = holders.filter { holder, coverage in
                if case .revoked(let end) = coverage { end > now } else { promises[holder] != nil }
            }
            return kept.isEmpty ? nil : kept
        }
    }
}
