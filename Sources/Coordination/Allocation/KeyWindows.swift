package import Model

/// Assigns needle keys from windows: key ranges reserved through the Raft log.
///
/// Windows are held only in memory, so a restart discards their unused keys and no key is assigned
/// twice. The next window is reserved once half of the current one is used, so that assigns do not
/// wait for the disk.
package struct KeyWindows {
    /// The minimum number of keys in a window.
    package static let smallest: UInt64 = 10_000
    /// The maximum number of keys in a window.
    package static let largest: UInt64 = 10_000_000
    /// The number of seconds that a window should last at the observed rate.
    package static let seconds = 10.0

    private var current: Range<NeedleKey> = 0..<0
    private var currentSize: UInt64 = 0
    private var standby: Range<NeedleKey>?
    private var isRefilling = false
    private var usedSinceRefill: UInt64 = 0
    private var lastRefill: ContinuousClock.Instant?
    /// The largest key that is or may be in use, as a volume server has reported.
    ///
    /// A window that was being reserved when the report arrived may start below this key.
    package private(set) var maxReportedKey: NeedleKey = 0

    package init() {}

    /// The number of keys available without another reservation.
    package var remaining: UInt64 {
        UInt64(current.count) + UInt64(standby?.count ?? 0)
    }

    /// Takes `count` consecutive keys and returns the first, or `nil` if no window has enough.
    ///
    /// If the current window is too small for the request, its remainder is skipped.
    package mutating func take(_ count: UInt64) -> NeedleKey? {
        if UInt64(current.count) < count {
            guard let standby, UInt64(standby.count) >= count else { return nil }
            current = standby
            currentSize = UInt64(standby.count)
            self.standby = nil
        }
        let first = current.lowerBound
        current = first + count..<current.upperBound
        usedSinceRefill &+= count
        return first
    }

    /// Returns whether the caller must now reserve the next window, which is called a refill.
    ///
    /// After returning `true`, this returns `false` until the caller has called `finishRefill`.
    package mutating func startRefill() -> Bool {
        guard !isRefilling, standby == nil, UInt64(current.count) * 2 <= currentSize else {
            return false
        }
        isRefilling = true
        return true
    }

    /// Returns the size of the next window, based on the rate since the last refill.
    package mutating func refillCount(now: ContinuousClock.Instant) -> UInt64 {
        defer {
            lastRefill = now
            usedSinceRefill = 0
        }
        guard let lastRefill else { return KeyWindows.smallest }
        let elapsed = Double((now - lastRefill) / .milliseconds(1)) / 1000
        let wanted = Double(usedSinceRefill) / max(elapsed, 0.001) * KeyWindows.seconds
        return UInt64(min(max(wanted, Double(KeyWindows.smallest)), Double(KeyWindows.largest)))
    }

    /// Completes a refill with the reserved window, or with `nil` if the reservation failed.
    package mutating func finishRefill(_ window: Range<NeedleKey>?) {
        isRefilling = false
        guard let window = window.map({ KeyWindows.cut($0, through: maxReportedKey) }),
            !window.isEmpty
        else { return }
        if current.isEmpty {
            current = window
            currentSize = UInt64(window.count)
        } else {
            standby = window
        }
    }

    /// Returns whether a key is reserved but not yet assigned.
    package func holds(_ key: NeedleKey) -> Bool {
        current.contains(key) || standby?.contains(key) == true
    }

    /// Returns whether `window` starts above every key that volume servers have reported as in use.
    package func isUsable(_ window: Range<NeedleKey>) -> Bool { window.lowerBound > maxReportedKey }

    /// Discards all keys up to and including `key`, which is or may be in use.
    package mutating func skip(through key: NeedleKey) {
        maxReportedKey = max(maxReportedKey, key)
        current = KeyWindows.cut(current, through: key)
        standby = standby.map { KeyWindows.cut($0, through: key) }
        if standby?.isEmpty == true { standby = nil }
    }

    private static func cut(_ window: Range<NeedleKey>, through key: NeedleKey) -> Range<NeedleKey>
    {
        guard !window.isEmpty, key >= window.lowerBound else { return window }
        return min(key, window.upperBound - 1) + 1..<window.upperBound
    }
}
