import Allocation
import FoundationEssentials
import Master
import Model

/// All backups that the masters know, as stored in ``MasterNote/backups``.
struct BackupSchedules: Codable, Sendable, Equatable {
    /// The maximum number of schedules, including one-off backups.
    static let limit = 32

    private(set) var schedules: [BackupSchedule] = []

    /// Decodes a note; one that is unreadable counts as empty, and the next report replaces it.
    init(note: [UInt8]) {
        if let stored = try? JSONDecoder().decode(Self.self, from: Data(note)) { self = stored }
    }

    /// The stored form, which is JSON, or empty if there are no schedules.
    var note: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return schedules.isEmpty ? [] : Array((try? encoder.encode(self)) ?? Data())
    }

    /// The newest complete backup of the whole cluster, or else of any part of it.
    var newest: BackupSchedule? {
        let complete = schedules.filter { $0.completeAt != nil }
        let whole = complete.filter(\.name.isWholeCluster)
        return (whole.isEmpty ? complete : whole).max {
            ($0.completeAt ?? 0) < ($1.completeAt ?? 0)
        }
    }

    /// Returns whether backups are known, and a volume is newer than all that they have saved.
    func predate(_ volume: VolumeID) -> Bool {
        !schedules.isEmpty && schedules.allSatisfy { ($0.last.maxVolumeId ?? .max) < volume }
    }

    /// Records a run, and drops the oldest one-off backups if there is no room.
    mutating func add(_ run: BackupSchedule.Run, to name: BackupSchedule.Name) throws(Refusal) {
        let named = schedules.indices.filter { schedules[$0].name == name }
        // A host that returns after another one is a second machine, and not the next container.
        let hasReturned = named.contains { schedules[$0].earlierHosts?.contains(run.host) == true }
        let own = named.first { schedules[$0].last.host == run.host }
        if let index = own ?? named.first(where: { !hasReturned && !schedules[$0].isSettled }) {
            schedules[index].add(run)
        } else {
            schedules.append(BackupSchedule(name, first: run, isSettled: hasReturned))
        }
        while schedules.count > Self.limit || note.count > MasterNote.sizeLimit {
            let newest = newest
            let spare = schedules.filter {
                !$0.isRegular && $0 != newest && ($0.name, $0.last.host) != (name, run.host)
            }
            // Dropping a regular schedule would hide that it has stopped.
            guard let oldest = spare.min(by: { $0.last.ended < $1.last.ended }) else {
                throw Refusal(
                    406,
                    "the masters have no room for another backup schedule: remove one with "
                        + "`weed backup forget`")
            }
            schedules.removeAll { $0 == oldest }
        }
    }

    /// Returns the host of a schedule if only that tells it from another.
    func distinguishingHost(of schedule: BackupSchedule) -> String? {
        schedules.count { $0.name == schedule.name } > 1 ? schedule.last.host : nil
    }

    /// Returns the flags with which `weed backup forget` selects only this schedule.
    func flags(of schedule: BackupSchedule) -> String {
        schedule.name.flags
            + (distinguishingHost(of: schedule).map { " -host=\($0.shellWord)" } ?? "")
    }

    /// Removes the schedule of one host or of all, or throws an error that lists the known ones.
    mutating func forget(_ name: BackupSchedule.Name, host: String? = nil) throws(Refusal) {
        let kept = schedules.filter { $0.name != name || (host ?? $0.last.host) != $0.last.host }
        guard kept.count < schedules.count else {
            let known = schedules.isEmpty ? "none" : schedules.map(flags).listed(Self.limit)
            let place = name.text + (host.map { " on \($0)" } ?? "")
            throw Refusal(406, "no backup to \(place) is known; the leader knows: \(known)")
        }
        schedules = kept
    }
}
