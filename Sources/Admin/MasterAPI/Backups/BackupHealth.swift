import Allocation
import Master
import Metrics
import Model
import Pages
import Platform
import ReplicaControl

/// Presents the backups among a cluster's health issues, key figures and metrics.
struct BackupHealth {
    let all: BackupSchedules
    let now: UInt64

    private func age(of time: UInt64) -> UInt64 { BackupSchedule.age(of: time, at: now) }

    private func ago(_ time: UInt64) -> String {
        "\(Quantity.time(Int64(clamping: age(of: time)))) ago"
    }

    func issues(master: String) -> [HealthIssue] {
        all.schedules.filter { !$0.hasLapsed(at: now) }.compactMap { issue(of: $0, master: master) }
    }

    private func issue(of schedule: BackupSchedule, master: String) -> HealthIssue? {
        let state = schedule.state(at: now)
        let host = all.distinguishingHost(of: schedule).map { " on \($0)" } ?? ""
        let subject = "backup to \(schedule.name.text)\(host)"
        let title: String
        switch state {
        case .ok: return nil
        case .failed: title = "The last \(subject) has failed"
        case .failing: title = "The \(subject) has failed \(schedule.failures) times in a row"
        case .stopped: title = "The scheduled \(subject) has stopped running"
        }
        let last = schedule.last
        let reasons = [
            "last run \(ago(last.ended)) on \(last.host)" + (last.error.map { ": \($0)" } ?? ""),
            schedule.completeAt.map { "last complete run \(ago($0))" } ?? "no run was complete",
        ]
        let flags = "\(schedule.name.flags) -master=\(master.shellWord)"
        let own = "\(all.flags(of: schedule)) -master=\(master.shellWord)"
        let check = state == .stopped ? "its timer" : "its output for the cause"
        return HealthIssue(
            state.needsAttention ? .attention : .note, title, reasons: reasons,
            remedy:
                "On that machine, check \(check), and run it again: `weed backup \(flags)`, which "
                + "prunes as usual. If it is no longer wanted, `weed backup forget \(own)` ends "
                + "this report and deletes no backup.")
    }

    var facts: [(String, String)] {
        guard !all.schedules.isEmpty else { return [] }
        guard let newest = all.newest, let time = newest.completeAt else {
            return [("Last complete backup", "none")]
        }
        return [
            ("Last complete backup", ago(time) + (newest.name.isWholeCluster ? "" : ", partial"))
        ]
    }

    func write(to text: inout MetricsText) {
        guard !all.schedules.isEmpty else { return }
        func gauge(_ name: String, _ help: String, _ value: (BackupSchedule) -> UInt64?) {
            text.gauge(name, help) { values in
                for schedule in all.schedules {
                    guard let number = value(schedule) else { continue }
                    // Prometheus treats an empty label as absent.
                    let collection = schedule.name.collection.map { $0.isEmpty ? "(none)" : $0 }
                    let directory = schedule.name.directory
                    let volumes = schedule.name.volumes ?? ""
                    if let host = all.distinguishingHost(of: schedule) {
                        values.add(
                            [
                                "dir": directory, "volume": volumes, "collection": collection ?? "",
                                "host": host,
                            ], number)
                    } else {
                        values.add(
                            ["dir": directory, "volume": volumes, "collection": collection ?? ""],
                            number)
                    }
                }
            }
        }
        gauge("weed_cluster_backup_age_seconds", "Time since the last complete backup began.") {
            $0.completeAt.map { age(of: $0) }
        }
        gauge("weed_cluster_backup_failures", "Number of runs that have failed in a row.") {
            UInt64($0.failures)
        }
        gauge(
            "weed_cluster_backup_failing",
            "1 if the backup keeps failing or has stopped, otherwise 0."
        ) { $0.state(at: now).needsAttention ? 1 : 0 }
    }
}

extension BackupHealth {
    init(_ core: MasterCore) {
        // With -disableHttp no run can report, so every schedule would seem to have stopped.
        let note = core.replicatedState[.backups]
        self.init(
            all: BackupSchedules(note: core.configuration.disableHTTP ? [] : note),
            now: WallClock.seconds)
    }
}
