import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed jobs`.
    struct Jobs: Previewable {
        static let command = Command(
            "jobs", "List the leader's running, waiting and recent jobs, or stop one.",
            details: """
                weed jobs
                weed jobs 3-7
                weed jobs -stop=12

                A new leader starts with an empty list. A job that the leader began by itself, \
                such as a repair, begins again after it is stopped.
                """, DryRun.option(Jobs.init))

        let admin: AdminFlags
        let stop: Int?
        let selection: ClusterVolumes

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            stop = flags.optional("stop", as: Int.self, "Stop the job with this id.")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        func check() throws {
            guard try selection.isEmpty() || stop == nil else {
                throw UsageError("specify either volumes or -stop")
            }
        }

        var changesData: Bool { stop != nil }

        func preview(_ preview: Preview) throws {
            guard let stop else { return }
            try AdminSession.running(admin.masters) { cluster in
                try await cluster.requireJobs()
                let found = try await cluster.jobs([("id", "\(stop)")]).first
                guard let job = found, job.state == .waiting || job.state == .running else {
                    throw CommandFailure(
                        "job \(stop) is neither waiting nor running; see `weed jobs`")
                }
                preview.add("job \(stop)", volume: job.volume) {
                    "would be stopped (\(job.kind) of volume \(job.volume), \(job.state))"
                }
            }
        }

        func run() throws {
            let ids = Set(try selection.ids(admin.masters, includingUnconverted: true))
            let stop = stop
            let jobs = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) in
                try await cluster.requireJobs()
                guard let stop else {
                    return try await cluster.jobs([]).filter {
                        ids.isEmpty || ids.contains($0.volume)
                    }
                }
                return [
                    try await cluster.client.ask(
                        ListedJob.One.self, "POST", "/vol/job/stop", [("id", "\(stop)")]
                    ).job
                ]
            }
            guard admin.format == .text else { return Terminal.out(Jobs.json(jobs)) }
            if let stop { return Terminal.out("job \(stop): stopping") }
            var table = TextTable("JOB#", "KIND", "VOLUME#", "FROM", "TO", "STATE", "DETAILS")
            for job in jobs {
                let details = [job.progress, job.error, job.remark]
                table.add(
                    "\(job.id)", "\(job.kind)", "\(job.volume)",
                    Jobs.place(job.source, job.sourceDisk), Jobs.place(job.target, job.targetDisk),
                    "\(job.state)", details.compactMap(\.self).joined(separator: "; "))
            }
            Terminal.out(table.isEmpty ? "no jobs" : table.text)
        }

        private static func place(_ server: String?, _ disk: String?) -> String {
            (server ?? "") + (disk.map { " (\($0))" } ?? "")
        }

        private static func json(_ jobs: [ListedJob]) -> String {
            var json = JSONWriter(pretty: true)
            json.array { json in
                for job in jobs {
                    json.object { json in
                        json.field("id", job.id)
                        json.field("kind", "\(job.kind)")
                        json.field("volume", job.volume)
                        json.field("state", "\(job.state)")
                        json.field("bytes", job.bytes)
                        json.field("copied", job.copied)
                        if let percent = job.stepPercent { json.field("stepPercent", percent) }
                        if let left = job.stepSecondsLeft { json.field("stepSecondsLeft", left) }
                        let texts = [
                            ("step", job.step), ("source", job.source), ("target", job.target),
                            ("sourceDisk", job.sourceDisk), ("targetDisk", job.targetDisk),
                            ("error", job.error), ("remark", job.remark),
                        ]
                        for case (let name, let text?) in texts { json.field(name, text) }
                    }
                }
            }
            return json.text
        }
    }
}
