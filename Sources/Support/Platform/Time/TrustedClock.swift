import Glibc
import Locks

/// The clock that everything asks before it destroys data by time; it runs a ``ClockTrust``.
package final class TrustedClock: Sendable {
    /// Identifies this machine until it restarts; 0 if the system does not tell.
    package static let bootID: UInt64 = {
        let text = StreamedFile.text("/proc/sys/kernel/random/boot_id") ?? ""
        return UInt64(text.filter { $0 != "-" }.prefix(16), radix: 16) ?? 0
    }()

    /// Reads the system's clocks; the monotonic one includes the time in suspend.
    @Sendable package static func system() -> ClockTrust.Reading {
        var time = timespec()
        unsafe clock_gettime(CLOCK_BOOTTIME, &time)
        return .init(wall: Int64(clamping: WallClock.seconds), monotonic: Int64(time.tv_sec))
    }

    private let clocks: @Sendable () -> ClockTrust.Reading
    private let trust: Mutex<ClockTrust>
    /// The wall time in nanoseconds below which the clock must have been set back.
    private let earliest = Atomic<UInt64>(0)

    /// Creates a clock that trusts the present time; simulations pass their own `clocks`.
    package init(clocks: @escaping @Sendable () -> ClockTrust.Reading = TrustedClock.system) {
        self.clocks = clocks
        trust = Mutex(ClockTrust(clocks()))
        update { _ in }
    }

    /// The time by which data may be destroyed.
    package var time: TrustedTime { state.time }

    /// The state after a new reading.
    package var state: ClockTrust { update { _ in } }

    /// Replaces the state with one that is made from the present reading.
    package func resume(_ make: (ClockTrust.Reading) -> ClockTrust) {
        update { $0 = make($0.reading) }
    }

    /// Changes the state after a new reading, and returns the result.
    @discardableResult
    package func update(_ change: (inout ClockTrust) -> Void) -> ClockTrust {
        trust.withLock { trust in
            trust.observe(clocks())
            change(&trust)
            let second = UInt64(clamping: trust.reading.wall - ClockTrust.tolerance)
            earliest.store(second &* 1_000_000_000, ordering: .relaxed)
            return trust
        }
    }

    /// Notes a wall time in nanoseconds that is about to be stored, and returns it.
    ///
    /// A clock that is behind only between two readings would otherwise go unnoticed.
    @inline(__always)
    package func noting(_ nanoseconds: UInt64) -> UInt64 {
        if nanoseconds < earliest.load(ordering: .relaxed) { update { _ in } }
        return nanoseconds
    }
}
