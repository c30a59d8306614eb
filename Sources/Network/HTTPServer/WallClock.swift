import Platform

/// Returns the current Unix time from the clock that also timestamps stored files.
///
/// `time(2)` lags that clock by a few milliseconds, which could make a file appear newer than the
/// response's `Date`.
func currentUnixSeconds() -> Int64 {
    Int64(clamping: WallClock.seconds)
}
