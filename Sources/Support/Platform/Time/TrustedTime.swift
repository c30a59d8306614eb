/// A cautious reading of the time, which decides whether expired data may be destroyed.
///
/// The wall clock can be wrong in both directions. ``ClockTrust`` therefore provides a time that has
/// certainly been reached, and the corrections by which stored times may be too early.
package struct TrustedTime: Sendable, Equatable {
    /// A forward correction of the clock, or a gap in the ``WitnessedTime``.
    ///
    /// Times that were stored before it came from a slow clock, and may be too early by up to
    /// `seconds`.
    package struct Correction: Sendable, Equatable {
        /// The Unix second that the clock showed after the correction.
        package var end: UInt64
        /// The number of seconds by which the clock was set forward.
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
        var latest = stored
        for correction in corrections where latest < correction.end {
            // The clock was slow then, but the event cannot be later than the correction.
            latest = min(latest + correction.seconds, correction.end)
        }
        return latest
    }

    /// The time for data whose start is unknown, so that every correction may have come after it.
    package var secondsBeforeCorrections: UInt64 {
        seconds - min(seconds, corrections.reduce(0) { $0 + $1.seconds })
    }

    /// Returns whether data has certainly expired.
    ///
    /// - Parameters:
    ///   - lastSecond: The last second of the data's life, by the clock that dated the data.
    ///   - lifetime: The length of that life in seconds, or `nil` if it is unknown.
    package func isOver(lastSecond: UInt64, lifetime: UInt64?) -> Bool {
        guard let lifetime else { return secondsBeforeCorrections > lastSecond }
        let storedStart = lastSecond - min(lifetime, lastSecond)
        return seconds > latest(storedStart) + lifetime
    }
}
