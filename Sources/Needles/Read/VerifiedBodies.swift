import Locks

/// The block checksums of a data file's recently read large needles, by the offsets of their records.
struct VerifiedBodies: ~Copyable, Sendable {
    /// The maximum numbers of needles and of blocks; the cache is cleared beyond either.
    private static let needleLimit = 4096
    private static let blockLimit = 1 << 17

    private let state = Mutex((bodies: [UInt64: VerifiedBody](), blocks: 0))

    subscript(record: UInt64) -> VerifiedBody? {
        state.withLock { $0.bodies[record] }.flatMap { $0.isDamaged ? nil : $0 }
    }

    func remember(_ body: VerifiedBody, at record: UInt64) {
        let count = body.checksums.count
        state.withLock { known in
            if known.bodies.count >= Self.needleLimit || known.blocks + count > Self.blockLimit {
                known = ([:], 0)
            }
            known.blocks +=
                count - (known.bodies.updateValue(body, forKey: record)?.checksums.count ?? 0)
        }
    }

    /// Voids the verification of a damaged needle, also for the downloads that are under way.
    func distrust(at record: UInt64) { self[record]?.distrust() }

    /// Makes the next read verify a needle in full.
    func forget(at record: UInt64) {
        state.withLock { $0.blocks -= $0.bodies.removeValue(forKey: record)?.checksums.count ?? 0 }
    }
}
