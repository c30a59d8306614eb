/// The time against which expiry is judged before data is destroyed, as ``ClockTrust`` has
/// determined it.
package struct TrustedTime: Sendable, Equatable {
    /// A forward correction of the clock.
    ///
    /// Times that were stored before it came from a slow clock, and may be too early by up to
    /// `seconds`.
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

    /// Returns the latest real time of an event that the clock has dated to the second `stored`.
    package func latest(_ stored: UInt64) -> UInt64 {
        corrections.reduce(stored) { $0 < $1.end ? min($0 + $1.seconds, $1.end) : $0 }
    }

    /// Returns whether a lifetime that was to end with `lastSecond` is certainly over.
    ///
    /// If its length `lifetime` is unknown, every correction is assumed to have come after its
    /// start.
    package func isOver(lastSecond: UInt64, lifetime: UInt64?) -> Bool {
        guard let lifetime else {
            return seconds > corrections.reduce(lastSecond) { $0 + $1.seconds }
        }
        return seconds > latest(lastSecond - min(lifetime, lastSecond)) + lifetime
    }
}
