/// The time by which data may be destroyed, as ``ClockTrust`` has determined it.
package struct TrustedTime: Sendable, Equatable {
    /// A forward correction of the clock, before which stored times may be too early.
    package struct Correction: Sendable, Equatable {
        /// The Unix second that the clock showed after the correction.
        package var end: UInt64
        package var seconds: UInt64

        package init(end: UInt64, seconds: UInt64) {
            self.end = end
            self.seconds = seconds
        }
    }

    /// A Unix second that has certainly been reached.
    package var seconds: UInt64
    /// The corrections, oldest first.
    package var corrections: [Correction]

    package init(seconds: UInt64, corrections: [Correction] = []) {
        self.seconds = seconds
        self.corrections = corrections
    }

    /// Returns the latest second at which something that is dated `stored` can have happened.
    package func latest(_ stored: UInt64) -> UInt64 {
        corrections.reduce(stored) { $0 < $1.end ? min($0 + $1.seconds, $1.end) : $0 }
    }

    /// Returns whether a lifetime that was to end with `lastSecond` is certainly over.
    ///
    /// Without its length, `lifetime`, every correction is assumed to have come after its start.
    package func isOver(lastSecond: UInt64, lifetime: UInt64?) -> Bool {
        guard let lifetime else {
            return seconds > corrections.reduce(lastSecond) { $0 + $1.seconds }
        }
        return seconds > latest(lastSecond - min(lifetime, lastSecond)) + lifetime
    }
}
