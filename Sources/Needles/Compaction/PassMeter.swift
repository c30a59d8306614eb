import Locks

/// How far a long pass over a volume has come; one thread advances it, and any may read it.
package final class PassMeter: Sendable {
    private struct Phase {
        var start = 0.0
        var weight = 0.0
        var total: UInt64 = 1
    }

    private let phase = Mutex(Phase())
    private let done = Atomic<UInt64>(0)

    /// The estimated part of the pass that is done, from 0 to 1; 0 while no pass runs.
    package var share: Double {
        phase.withLock { phase in
            let part = min(1, Double(done.load(ordering: .relaxed)) / Double(phase.total))
            return phase.start + phase.weight * part
        }
    }

    /// Ends the present phase, and begins one of `total` units that takes `weight` of the rest.
    func begin(total: UInt64, weight: Double = 1) {
        phase.withLock { phase in
            let start = phase.start + phase.weight
            phase = Phase(start: start, weight: (1 - start) * weight, total: max(1, total))
            done.store(0, ordering: .relaxed)
        }
    }

    func advance(by units: UInt64) {
        done.store(done.load(ordering: .relaxed) &+ units, ordering: .relaxed)
    }

    func reset() { phase.withLock { $0 = Phase() } }
}

extension Volume {
    /// Returns the progress of a pass as a part of the volume's size, which is how peers get it.
    package func processedBytes(_ pass: (PassMeters) -> PassMeter) -> UInt64 {
        UInt64(pass(meters).share * Double(state.withLock { $0.end }))
    }
}

/// The meters of the passes that can run on one volume at the same time.
package struct PassMeters: Sendable {
    package let fingerprints = PassMeter()
    package let verification = PassMeter()
    /// A compaction, a rebase, or a move to another directory.
    package let rewrite = PassMeter()
}
