/// Decides how far the wall clock can be trusted; `docs/internals/time.md` explains the rules.
///
/// It reads no clock itself. All values are seconds, and an *offset* is a wall time minus the
/// monotonic time, which stays constant unless the wall clock is set.
package struct ClockTrust: Sendable, Equatable {
    /// The largest difference between two clocks that counts as none.
    package static let tolerance: Int64 = 5
    /// How long a new time must last before it is trusted without a reference.
    package static let wait: Int64 = 3600
    /// How long a new time must last before a reference can vouch for it.
    ///
    /// A reference may have compared the clocks before the jump.
    package static let settling: Int64 = 30
    /// The number of corrections above which the oldest are merged.
    package static let correctionLimit = 16

    /// Both clocks of this machine at one moment.
    package struct Reading: Sendable, Equatable {
        package var wall: Int64
        package var monotonic: Int64

        package init(wall: Int64, monotonic: Int64) {
            self.wall = wall
            self.monotonic = monotonic
        }

        var offset: Int64 { wall - monotonic }
    }

    /// What another process says about the time.
    package struct Reference: Sendable {
        /// How far its time is ahead of this wall clock.
        package var lead: Int64
        /// Whether it is on another machine and does not doubt its own clock.
        package var isIndependent: Bool
        /// What it knows to have been witnessed; `nil` if it does not say.
        package var witnessed: WitnessedTime?

        package init(lead: Int64, isIndependent: Bool, witnessed: WitnessedTime? = nil) {
            self.lead = lead
            self.isIndependent = isIndependent
            self.witnessed = witnessed
        }
    }

    package private(set) var reading: Reading
    /// Whether an operator has confirmed the clock since it was last set.
    package private(set) var isConfirmed = false
    /// When the clock was last set, or first read.
    private var steady: Reading
    /// The offset that was trusted last.
    private var anchor: Int64
    /// The lowest offset that stored times may have which no correction accounts for.
    private var lowest: Int64
    /// The offset that is certain after a restart, while the length of the downtime is not.
    private var proven: Int64?
    /// The offset of the earliest reference, as last heard.
    private var referenceOffset: Int64?
    /// The jumps of this machine's clock, which no witness takes back.
    private var corrections: [TrustedTime.Correction] = []
    /// The time that has been seen to pass, which leaves out a jump that is not trusted yet.
    package private(set) var witnessed: WitnessedTime

    /// Starts by trusting the clock, or only as far as `reached`, a time known to have passed.
    package init(_ now: Reading, reached: Int64? = nil) {
        reading = now
        steady = now
        anchor = now.offset
        lowest = now.offset
        witnessed = WitnessedTime(from: now.wall, to: now.wall)
        proven = reached.flatMap { now.wall - $0 > Self.tolerance ? $0 - now.monotonic : nil }
    }

    /// The time by which data may be destroyed.
    package var time: TrustedTime {
        let gaps = witnessed.gaps
        return TrustedTime(
            seconds: UInt64(clamping: reading.wall - lag),
            corrections: gaps.isEmpty
                ? corrections : (corrections + gaps).sorted { $0.end < $1.end }
        )
    }

    /// The length of the gaps and long jumps, which do not count toward the age of earlier data.
    package var uncounted: Int64 {
        time.corrections.map { Int64(clamping: $0.seconds) }
            .filter { $0 > WitnessedTime.longestDowntime }.reduce(0, +)
    }

    /// How far the trusted time is behind the wall clock.
    package var lag: Int64 { max(doubt, referenceOffset.map(excess) ?? 0) }

    /// How far the clock has jumped ahead without being trusted yet.
    package var jump: Int64 { excess(over: lowest) }

    /// The part of ``lag`` that does not come from references.
    package var doubt: Int64 { max(jump, proven.map(excess) ?? 0) }

    /// Returns whether the clock has been set, or a jump has ended, since an `earlier` state.
    package func hasShifted(since earlier: ClockTrust) -> Bool {
        max(abs(reading.offset - earlier.reading.offset), abs(jump - earlier.jump)) > Self.tolerance
    }

    private var isContradicted: Bool { (referenceOffset.map(excess) ?? 0) > 0 }

    private func excess(over offset: Int64) -> Int64 {
        reading.offset - offset > Self.tolerance ? reading.offset - offset : 0
    }

    /// Takes a new reading, which is how jumps are found and waits end.
    package mutating func observe(_ now: Reading) {
        if abs(now.offset - steady.offset) > Self.tolerance {
            steady = now
            isConfirmed = false
        }
        let elapsed = now.monotonic - reading.monotonic
        reading = now
        lowest = min(lowest, now.offset)
        witnessed.advance(to: now.wall - jump, after: max(0, elapsed))
        if jump > 0, abs(now.offset - anchor) <= Self.tolerance { acceptJump() }
        guard now.monotonic - steady.monotonic >= Self.wait, !isContradicted else { return }
        accept()
        // A correction to a time that was taken back would otherwise hold new files until that
        // time.
        for index in corrections.indices {
            corrections[index].end = min(corrections[index].end, UInt64(clamping: now.wall))
        }
    }

    /// Replaces the references, which were compared with the latest reading.
    ///
    /// If there are none, the earlier ones still count, because a silent reference has not
    /// recanted.
    package mutating func hear(_ references: [Reference]) {
        guard let earliest = references.map(\.lead).min() else { return }
        referenceOffset = reading.offset + earliest
        for other in references.compactMap(\.witnessed) { learn(other) }
        guard !isContradicted, reading.monotonic - steady.monotonic >= Self.settling,
            references.contains(where: { $0.isIndependent && abs($0.lead) <= Self.tolerance })
        else { return }
        accept()
    }

    /// Takes over what others have witnessed.
    package mutating func learn(_ other: WitnessedTime) { witnessed.add(other) }

    /// Trusts the clock and all stored times on an operator's word, until a reference objects.
    package mutating func confirm() {
        anchor = reading.offset
        lowest = reading.offset
        proven = nil
        referenceOffset = nil
        corrections = []
        witnessed = WitnessedTime(from: 0, to: reading.wall)
        isConfirmed = true
    }

    private mutating func accept() {
        if jump > 0 { acceptJump() }
        anchor = reading.offset
        proven = nil
    }

    /// Records the jump as a correction, since it may have corrected a clock that dated files too
    /// early.
    private mutating func acceptJump() {
        add(correction: jump, end: steady.wall + Self.tolerance)
        lowest = reading.offset
    }

    private mutating func add(correction seconds: Int64, end: Int64) {
        if seconds > WitnessedTime.longestDowntime {
            // This machine has not seen the time that it skips, so it must not vouch for it. Its
            // spans begin anew, and their gaps stay as corrections.
            for gap in witnessed.gaps { append(gap) }
            witnessed = WitnessedTime(from: reading.wall, to: reading.wall)
        }
        append(.init(end: UInt64(clamping: end), seconds: UInt64(clamping: seconds)))
    }

    private mutating func append(_ correction: TrustedTime.Correction) {
        corrections.append(correction)
        guard corrections.count > Self.correctionLimit else { return }
        let first = corrections.removeFirst()
        corrections[0] = .init(
            end: max(first.end, corrections[0].end), seconds: first.seconds + corrections[0].seconds
        )
    }
}

extension ClockTrust {
    /// The state that outlasts a process.
    package struct Memory: Sendable, Equatable {
        /// The magnitude that no number reaches, so that sums of them cannot overflow.
        private static let limit: Int64 = 1 << 48
        /// How many witnessed seconds may go unsaved, and so seem part of a gap after a reboot.
        private static let unsavedSeconds: Int64 = 3600

        fileprivate var reading: Reading
        fileprivate var anchor, lowest: Int64
        /// The lower of the proven offset and the clock's.
        fileprivate var proven: Int64
        /// The offset of the earliest reference, or the clock's if there is none.
        fileprivate var referenceOffset: Int64
        fileprivate var corrections: [TrustedTime.Correction]
        package var witnessed: WitnessedTime

        /// The stored form of all but ``witnessed``, as `docs/internals/format.md` describes it.
        package var numbers: [Int64] {
            [reading.wall, reading.monotonic, anchor, lowest, proven, referenceOffset]
                + corrections.flatMap { [Int64(clamping: $0.end), Int64(clamping: $0.seconds)] }
        }

        /// Decodes ``numbers``; returns `nil` if they are malformed.
        ///
        /// All time counts as ``witnessed`` up to the reading, or up to `reached` if that is later.
        package init?(numbers: [Int64], reached: Int64 = 0) {
            guard (6...6 + 2 * ClockTrust.correctionLimit).contains(numbers.count),
                numbers.count.isMultiple(of: 2), numbers.allSatisfy({ $0.magnitude < Self.limit })
            else { return nil }
            reading = Reading(wall: numbers[0], monotonic: numbers[1])
            anchor = numbers[2]
            lowest = numbers[3]
            proven = numbers[4]
            referenceOffset = numbers[5]
            witnessed = WitnessedTime(from: 0, to: max(reading.wall, min(reached, Self.limit - 1)))
            corrections = stride(from: 6, to: numbers.count, by: 2).map {
                .init(
                    end: UInt64(clamping: numbers[$0]), seconds: UInt64(clamping: numbers[$0 + 1]))
            }
        }

        fileprivate init(_ trust: ClockTrust) {
            reading = trust.reading
            anchor = trust.anchor
            lowest = trust.lowest
            corrections = trust.corrections
            witnessed = trust.witnessed
            proven = min(trust.proven ?? .max, reading.offset)
            referenceOffset = trust.referenceOffset ?? reading.offset
        }

        /// Returns whether the two differ in more than the passing of a short time.
        package func differs(from other: Memory) -> Bool {
            let offsets = [reading.offset, anchor, lowest, proven, referenceOffset]
            let others = [
                other.reading.offset, other.anchor, other.lowest, other.proven,
                other.referenceOffset,
            ]
            let step = Self.unsavedSeconds
            return corrections != other.corrections
                || witnessed.rounded(to: step) != other.witnessed.rounded(to: step)
                || zip(offsets, others).contains { abs($0 - $1) > ClockTrust.tolerance }
        }
    }

    package var memory: Memory { Memory(self) }

    /// Continues from an earlier process.
    ///
    /// Unless the machine has kept running (`isSameBoot`), nothing measures the downtime.
    package init(_ now: Reading, after memory: Memory, isSameBoot: Bool) {
        let before = memory.reading
        if isSameBoot, now.monotonic >= before.monotonic {
            self.init(now)
            anchor = memory.anchor
            lowest = memory.lowest
            corrections = memory.corrections
            witnessed = memory.witnessed
            reading = before
            if before.offset - memory.proven > Self.tolerance { proven = memory.proven }
            if abs(before.offset - memory.referenceOffset) > Self.tolerance {
                referenceOffset = memory.referenceOffset
            }
            observe(now)
            return
        }
        let lag = before.offset - min(memory.lowest, memory.proven, memory.referenceOffset)
        self.init(now, reached: before.wall - lag)
        corrections = memory.corrections
        witnessed = memory.witnessed
        witnessed.resume(at: now.wall)
        // The restart may have corrected a clock that had been set back, or was behind a reference.
        let behind = max(before.offset, memory.anchor, memory.referenceOffset) - memory.lowest
        if behind > Self.tolerance { add(correction: behind, end: now.wall) }
    }
}
