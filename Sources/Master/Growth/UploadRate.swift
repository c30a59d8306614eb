/// Measures the assigns of a layout, to tell how many volumes its uploads would keep busy.
struct UploadRate {
    /// What a volume should take per second: about a tenth of what a spinning disk can sync.
    private static let filesPerVolume = 5.0
    private static let bytesPerVolume = 5e6
    /// The most files that one assign counts for, since a client may keep a block of ids for hours.
    private static let blockLimit: UInt64 = 16

    private struct Amount {
        var files = 0.0
        var bytes = 0.0
    }

    private var assigned = Amount()
    private var periodStart: ContinuousClock.Instant?
    /// The rates of the last two periods; the lower one counts, so that a burst adds no volume.
    private var latest = Amount()
    private var previous = Amount()

    /// Whether the last period had any assign.
    var isInUse: Bool { latest.files > 0 }

    var bytesPerSecond: Double { min(latest.bytes, previous.bytes) }

    var busyVolumes: Double {
        max(
            min(latest.files, previous.files) / Self.filesPerVolume,
            bytesPerSecond / Self.bytesPerVolume)
    }

    mutating func add(files count: UInt64, bytesEach: Int64) {
        let files = Double(min(count, Self.blockLimit))
        assigned.files += files
        assigned.bytes += files * Double(bytesEach)
    }

    mutating func endPeriod(now: ContinuousClock.Instant) {
        if let periodStart, now > periodStart {
            let seconds = (now - periodStart) / .seconds(1)
            previous = latest
            latest = Amount(files: assigned.files / seconds, bytes: assigned.bytes / seconds)
        }
        assigned = Amount()
        periodStart = now
    }
}
