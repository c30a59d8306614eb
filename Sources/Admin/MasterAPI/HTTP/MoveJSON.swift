import Cluster
import Master
import Model
import ReplicaControl

/// A value that writes itself as the fields of a JSON object.
protocol JSONFields {
    func write(to json: inout JSONWriter)
}

extension Reply {
    /// Returns a response of the form `{"name":{…}}`.
    static func object(
        _ name: String, _ value: some JSONFields, _ status: Int = 200, pretty: Bool
    ) -> Reply {
        .json(status, pretty: pretty) { $0.object { $0.object(name, value.write) } }
    }

    /// Returns a response of the form `{"name":[{…},…]}`.
    static func list(_ name: String, _ values: [some JSONFields], pretty: Bool) -> Reply {
        .json(pretty: pretty) { json in
            json.object { json in
                json.array(name) { json in
                    for value in values { json.object(value.write) }
                }
            }
        }
    }
}

/// A job that moves a replica, as `/vol/moves` shows it.
struct MoveReport: JSONFields {
    let job: Job

    /// Creates a report for a move, drain or balance job; returns `nil` for other kinds of job.
    init?(_ job: Job) {
        guard job.kind.policy.moveReason != nil else { return nil }
        self.job = job
    }

    func write(to json: inout JSONWriter) {
        json.field("id", job.id)
        json.field("volume", job.volume)
        json.field("collection", job.collection)
        json.field("source", job.source?.url ?? "")
        json.field("target", job.target?.url ?? "")
        json.field("reason", job.kind.policy.moveReason ?? "")
        let running = job.isStoppable ? "copying" : "switching"
        json.field("state", job.state == .running ? running : job.state.rawValue)
        job.writeProgress(to: &json)
    }
}

/// The job that a dry run would have started.
struct JobPlan: JSONFields {
    let job: Job

    func write(to json: inout JSONWriter) {
        json.field("volume", job.volume)
        json.field("kind", job.kind.rawValue)
        json.field("collection", job.collection)
        json.field("bytes", job.bytes)
        json.array("steps") { for step in job.steps { $0.value(step.name) } }
        json.field("remark", job.remark)
        if let source = job.source { json.field("source", source.url) }
        if let target = job.target { json.field("target", target.url) }
        if let (before, after) = job.diskBytes {
            json.field("diskBytesBefore", before)
            json.field("diskBytesAfter", after)
        }
        job.writeShards(to: &json)
    }
}

extension Job: JSONFields {
    func write(to json: inout JSONWriter) {
        json.field("id", id)
        json.field("kind", kind.rawValue)
        json.field("volume", volume)
        json.field("collection", collection)
        json.field("state", state.rawValue)
        json.field("requested", request != nil)
        if let step {
            json.field("step", step.name)
            json.field("stepNumber", position + 1)
            if stepProgress.isChecking { json.field("checking", true) }
            if let share = stepProgress.share { json.field("stepPercent", Int(share * 100)) }
            if let seconds = stepProgress.secondsLeft { json.field("stepSecondsLeft", seconds) }
        }
        if let source { json.field("source", source.url) }
        if let target { json.field("target", target.url) }
        if let disks {
            json.field("sourceDisk", disks.source)
            json.field("targetDisk", disks.target)
        }
        writeProgress(to: &json)
        if state == .failed, let failure { json.field("cause", CauseName(failure).rawValue) }
        if state == .waiting { json.field("queued", isQueued) }
        writeShards(to: &json)
    }

    fileprivate func writeShards(to json: inout JSONWriter) {
        if let ratio { json.field("ratio", ratio.description) }
        if let replication { json.field("replication", replication.description) }
        if lostFiles > 0 { json.field("lostFiles", lostFiles) }
        for (name, list) in [("shards", shards), ("damagedShards", damagedShards)]
        where !list.isEmpty {
            json.array(name) { json in
                for shard in list {
                    json.object {
                        $0.field("number", shard.number)
                        $0.field("node", shard.server.http)
                    }
                }
            }
        }
    }

    fileprivate func writeProgress(to json: inout JSONWriter) {
        json.field("bytes", bytes)
        json.field("copied", state == .done && kind.isMove ? max(bytes, copied) : copied)
        json.field("asked", asked)
        if let begun { json.field("begun", begun) }
        if let ended { json.field("ended", ended) }
        if !error.isEmpty { json.field("error", error) }
        if !remark.isEmpty { json.field("remark", remark) }
    }
}

extension DrainReport: JSONFields {
    /// The maximum number of stuck volumes, and of problems, that a report lists.
    private static let namedVolumes = 100

    func write(to json: inout JSONWriter) {
        json.field("node", drain.url)
        json.field("directory", drain.path)
        json.field("state", state.rawValue)
        json.field("safeToRemove", state == .done)
        if !drain.remarks.isEmpty { json.field("remark", drain.remarks.joined(separator: "; ")) }
        json.field("volumes", progress.volumes)
        json.field("volumesLeft", drain.volumes.count)
        json.field("bytes", progress.bytes)
        json.field("bytesLeft", drain.bytes)
        json.field("since", progress.since)
        json.field("bytesPerSecond", rate)
        if let secondsLeft { json.field("secondsLeft", secondsLeft) }
        if !drain.stuck.isEmpty {
            json.array("stuck") { json in
                let stuck = drain.stuck.sorted { $0.key < $1.key }
                for (volume, error) in stuck.prefix(DrainReport.namedVolumes) {
                    json.object {
                        $0.field("volume", volume)
                        $0.field("error", error)
                    }
                }
            }
        }
        if !drain.problems.isEmpty {
            json.field("error", drain.problems.listed(DrainReport.namedVolumes, separator: "; "))
        }
        if !remarks.isEmpty { json.array("remarks") { for text in remarks { $0.value(text) } } }
    }
}
