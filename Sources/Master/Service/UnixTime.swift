import Platform

enum UnixTime {
    /// The current time in nanoseconds since the Unix epoch.
    static var nanoseconds: Int64 { Int64(clamping: WallClock.nanoseconds) }
}
