import Master
import Model
import Pages

/// Warns if the disks of a type will be full within 30 days, at their recent rate of growth.
struct SpaceForecast {
    /// The seconds of history that a forecast needs; with fewer, every large upload would cause
    /// one.
    static let shortestHistory = 6 * 3600.0
    private static let day = 86_400.0
    private static let nearDays = 30.0

    let history: ClusterHistory
    /// The bytes that running jobs have copied, whose originals have yet to be deleted.
    var copiedBytes = 0.0

    var hasEnoughHistory: Bool { history.growthSeconds >= Self.shortestHistory }

    /// Returns a note for each disk type that will soon be full.
    ///
    /// `usable` has an entry for each replication setting and disk type, the most common first. The
    /// forecast uses only the first entry of each disk type, because the others describe the same
    /// disks.
    func issues(_ usable: @autoclosure () -> [UsableSpace]) -> [HealthIssue] {
        guard hasEnoughHistory else { return [] }
        var types: Set<String> = []
        return usable().filter { types.insert($0.diskType).inserted }.compactMap {
            // An entry counts each file once, but every replica takes disk space.
            issue(diskType: $0.diskType, room: Double($0.bytes) * Double($0.replication.copies))
        }
    }

    /// Returns the note for a disk type with `room` usable bytes, or `nil` if they last long
    /// enough.
    func issue(diskType: String, room: Double) -> HealthIssue? {
        let daily = (history.growth(of: diskType) - copiedBytes) / history.growthSeconds * Self.day
        guard room > 0, room <= daily * Self.nearDays else { return nil }
        let days = room / daily
        let time =
            days < 1.5
            ? Quantity.count(max(1, Int((days * 24).rounded())), "hour")
            : Quantity.count(Int(days.rounded()), "day")
        func size(_ bytes: Double) -> String { Quantity.size(UInt64(min(bytes, 1e19))) }
        return HealthIssue(
            .note, "The \(DiskTypeName.shown(diskType)) disks will be full in about \(time)",
            reasons: [
                "\(size(room)) are usable, and at the rate of the last "
                    + "\(Quantity.time(Int64(history.seconds))), a day takes \(size(daily))"
            ],
            remedy: "Add disks or servers, delete files, or erasure-code full volumes."
        ).prominent
    }
}
