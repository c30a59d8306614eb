import Metrics
import Model
import Needles
import Pages
import Synchronization
import Volume

/// The progress of the scrub (background verification), for the status page and metrics.
struct ScrubSummary {
    /// The advice for an overdue scrub.
    static let remedy =
        "It catches up by itself after a downtime. Otherwise see the log, and raise "
        + "`-maintenanceMBps` or `-scrubPeriodSeconds`."

    /// The scrub period in seconds; 0 if the scrub is disabled.
    private let period: Int
    private let bytesRead: UInt64
    /// The open volumes, sorted by id.
    private let volumes: [(volume: Volume, status: ScrubStatus)]

    init(_ service: VolumeService) {
        period = service.configuration.scrubPeriodSeconds
        bytesRead = service.scrubbedBytes
        volumes = service.store.volumes.map { ($0, $0.scrubStatus) }
    }

    /// The longest time for which a volume has gone unverified, in seconds.
    private var age: UInt64 { volumes.map(\.status.age).max() ?? 0 }
    private var overdue: [(volume: Volume, status: ScrubStatus)] {
        volumes.filter(\.status.isOverdue)
    }

    func write(to text: inout MetricsText, _ instruments: Instruments) {
        text.gauge("SeaweedFS_volumeServer_scrub_last_time_seconds", "When a scrub last ended.") {
            var times = instruments.lastScrubs
            times["BACKGROUND"] = volumes.compactMap(\.status.scrubbedAt).max()
            for (mode, time) in times.sorted(by: <) { $0.add(["mode": mode], time) }
        }
        text.counter(
            "SeaweedFS_volumeServer_scrub_volume_failures",
            "Volumes in which a requested scrub found damage."
        ) { $0.add(instruments.scrubFailures) }
        text.gauge("weed_scrub_period_seconds", "The scrub period; 0 if the scrub is disabled.") {
            $0.add(period)
        }
        text.gauge(
            "weed_scrub_age_seconds",
            "Time since the last scrub of the least recently scrubbed volume."
        ) { $0.add(age) }
        text.gauge(
            "weed_scrub_overdue_volumes", "Volumes that were not scrubbed within the period."
        ) {
            $0.add(overdue.count)
        }
        text.counter("weed_scrub_bytes_total", "Bytes of data files that were scrubbed.") {
            $0.add(bytesRead)
        }
        text.gauge(
            "weed_damaged_files", "Files that are known to be damaged and are not repaired yet."
        ) {
            $0.add(volumes.reduce(0) { $0 + $1.volume.damagedFileCount })
        }
    }

    /// The text of the status page's "Oldest scrub" entry.
    var fact: String {
        guard period > 0 else { return "disabled" }
        let ages = volumes.map(\.status).filter { $0.scrubbedAt != nil }.map(\.age)
        return ages.max().map { "\(Quantity.time(Int64(clamping: $0))) ago" } ?? "none yet"
    }

    /// The health issue about overdue scrubs, if there are any.
    var issue: HealthIssue? {
        guard case let overdue = overdue, !overdue.isEmpty else { return nil }
        return HealthIssue(
            .note, "The scrub of \(Quantity.count(overdue.count, "volume")) is overdue",
            reasons: overdue.map {
                "volume \($0.volume.id): not verified for \(Quantity.time(Int64(clamping: $0.status.age)))"
            }.limited,
            remedy: ScrubSummary.remedy)
    }
}
