import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed volume forget`.
    struct Forget: VolumeChange {
        static func command(_ checkBuckets: @escaping BucketCheck) -> Command {
            Command(
                "forget", "Give up all files of lost volumes, or a server that will not return.",
                details: """
                    weed volume forget 3 5-7
                    weed volume forget -node=10.0.0.1:8080

                    A volume without a connected replica stays a problem until it returns or is \
                    forgotten. Its files then return 404. Nothing is erased, so it is served again if \
                    its disk returns. A server can be forgotten once no volume misses it.
                    """, DryRun.option { Forget($0, checkBuckets).task })
        }

        let admin: AdminFlags
        let node: PeerAddress?
        let selection: ClusterVolumes
        let bucketCheck: BucketCheck?

        init(_ flags: FlagReader, _ checkBuckets: @escaping BucketCheck) {
            bucketCheck = checkBuckets
            admin = AdminFlags(flags, isDestructive: true)
            node = flags.node("node", "Forget this disconnected volume server (host:port).")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        /// The task that the flags ask for; ``check()`` rejects `-node` beside volumes.
        private var task: any Previewable {
            guard node != nil, (try? selection.isEmpty()) == true else { return self }
            return ForgetServer(admin: admin, node: node)
        }

        func check() throws {
            try selection.checkNamedByID()
            guard try !selection.isEmpty(), node == nil else {
                throw UsageError("specify either volumes or -node")
            }
        }

        func plan(_ cluster: AdminSession) async throws -> [VolumeID] {
            let ids = try await selection.ids(in: cluster)
            try await cluster.requireJobs()
            return ids
        }

        func describe(_ id: VolumeID, _ cluster: AdminSession) async throws -> String? {
            let volume = try await cluster.client.requireVolume(id)
            try await cluster.planned(.job(.forget, id))
            return "would be forgotten; it was on \(volume.replicas.map(\.node).listed())"
        }

        func perform(_ ids: [VolumeID], _ cluster: AdminSession, _ outcomes: Outcomes) async {
            await outcomes.record(each: ids) { id in
                try await cluster.perform(.forget, id, orElse: "not forgotten") { $0 == nil }
                return "forgotten"
            }
        }
    }

    /// `weed cluster forget` and `weed volume forget -node`.
    struct ForgetServer: Previewable {
        static let command = Command(
            "forget", "Give up a volume server or S3 gateway that will not return.",
            details: """
                weed cluster forget 10.0.0.1:8080

                This only takes the server off the list, and discards no files. It is refused while \
                a volume still counts on the server: run `weed volume repair -all` first.
                """,
            DryRun.option { flags in
                let admin = AdminFlags(flags, isDestructive: true)
                let text = flags.argument("server", "host:port of the volume server or gateway.")
                return ForgetServer(admin: admin, node: PeerAddress(argument: text[...]))
            })

        private struct Forgotten: Sendable, Decodable { var node: String }

        let admin: AdminFlags
        let node: PeerAddress?

        private func address() throws -> String {
            guard let node else { throw UsageError("name the server as host:port") }
            return node.http
        }

        func check() throws { _ = try address() }

        func preview(_ preview: Preview) throws {
            let address = try address()
            try AdminSession.running(admin.masters) { cluster in
                try await cluster.requireJobs()
                await preview.ask(address) {
                    try await cluster.planned(.forgetServer(node: address))
                    return "would be forgotten"
                }
            }
        }

        func run() throws {
            let address = try address()
            try AdminSession.running(admin.masters) { cluster in
                try await cluster.requireJobs()
                _ = try await cluster.client.ask(
                    Forgotten.self, "POST", "/vol/server/forget", [("node", address)])
            }
            if admin.format == .text { Terminal.out("\(address): forgotten") }
            // The JSON output is the list of the forgotten volumes, which is empty.
            try Outcomes(admin.format).finish()
        }
    }
}
