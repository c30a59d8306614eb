internal import AdminClient
internal import ClusterClient
internal import CommandSupport
internal import Flags
internal import Model
internal import PeerCalls
internal import RPC
internal import ReplicaControl
internal import WireMessages

extension VolumeAdmin {
    /// `weed volume files`.
    struct Files: Runnable {
        static let command = Command(
            "files", "List the files in online volumes.",
            details: """
                weed volume files 3
                weed volume files -deleted -within=2h 3 | cut -f1 | xargs weed undelete

                Prints one tab-separated line per file: id, size in bytes and name. The server \
                reads the whole volume from its disk; file contents are not transferred. To save \
                the files, use `weed export`.
                """, Files.init)

        let admin: AdminFlags
        let node: PeerAddress?
        let isDeleted: Bool
        let within: String?
        let selection: ClusterVolumes

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            node = flags.node("node", "Read the replica on this volume server (host:port).")
            isDeleted = flags.isOn(
                "deleted", "List the deleted files that `weed undelete` can restore.")
            within = flags.optional(
                "within", "With -deleted, only files deleted within this time: 30m, 2h or 7d.")
            selection = ClusterVolumes(flags)
        }

        func check() throws {
            try selection.check()
            _ = try withinSeconds()
        }

        /// Returns `-within` in seconds, or 0 if it is not given.
        private func withinSeconds() throws -> UInt64 {
            guard let within else { return 0 }
            guard isDeleted else { throw UsageError("-within needs -deleted") }
            guard let time = try? TimeToLive(parsing: within), !time.isNone else {
                throw UsageError("-within: \"\(within)\" is not a time such as 30m, 2h or 7d")
            }
            return time.seconds
        }

        func run() throws {
            let (ids, node, format) = (try selection.ids(admin.masters), node, admin.format)
            let (isDeleted, seconds) = (isDeleted, try withinSeconds())
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                var (count, misdated) = (0, [VolumeID: Int]())
                var output = LineBuffer()
                // The JSON is complete even if the listing ends with an error.
                defer {
                    if format == .json, count > 0 { output.add("]") }
                    output.flush()
                }
                func addJSON(_ json: String) {
                    output.add((count == 0 ? "[" : ",") + json)
                    count += 1
                }
                for volume in try await cluster.volumes(named: ids) {
                    guard let node = try volume.replicas(on: node).first?.node else { continue }
                    if isDeleted {
                        try await cluster.deletedFiles(of: volume.id, on: node, within: seconds) {
                            if seconds > 0, $0.isMisdated == true {
                                misdated[volume.id, default: 0] += 1
                            } else if format == .json {
                                addJSON($0.json)
                            } else {
                                output.add($0.line)
                            }
                        }
                    } else {
                        try await cluster.files(of: volume.id, on: node) {
                            if format == .json { return addJSON(Files.json($0)) }
                            Files.addLine($0, to: &output)
                        }
                    }
                }
                if format == .json, count == 0 { output.add("[]") }
                guard misdated.isEmpty else {
                    throw CommandFailure(
                        "left out \(Quantity.count(misdated.values.reduce(0, +), "deleted file")) of "
                            + "volume \(misdated.keys.sorted().listed()): a clock was ahead, so "
                            + "their times of deletion are unknown; list them without -within")
                }
            }
        }

        private static func id(_ file: VolumeServerPb_ReadAllNeedlesResponse) -> String {
            FileID(volume: file.volumeID, key: file.needleID, cookie: file.cookie).description
        }

        private static func addLine(
            _ file: VolumeServerPb_ReadAllNeedlesResponse, to output: inout LineBuffer
        ) {
            output.add(id(file), endingWith: "\t")
            output.add(String(file.fileSize), endingWith: "\t")
            output.add(Terminal.line(String(decoding: file.name, as: UTF8.self)))
        }

        private static func json(_ file: VolumeServerPb_ReadAllNeedlesResponse) -> String {
            var json = JSONWriter()
            json.object {
                $0.field("fid", id(file))
                $0.field("size", file.fileSize)
                $0.field("name", String(decoding: file.name, as: UTF8.self))
                $0.field("mime", String(decoding: file.mime, as: UTF8.self))
                $0.field("modified", file.lastModified)
            }
            return json.text
        }
    }
}

extension AdminSession {
    /// Calls `body` with the metadata of every file in a replica.
    fileprivate func files(
        of id: VolumeID, on node: PeerAddress,
        _ body: (VolumeServerPb_ReadAllNeedlesResponse) -> Void
    ) async throws(CommandFailure) {
        do throws(PeerError) {
            try await channels.stream(node) { client in
                try await client.serverStreaming(
                    VolumeServerPb_VolumeServer.readAllNeedles,
                    .with {
                        $0.volumeIds = [id]
                        $0.withoutData = true
                    }
                ) { files in
                    try await files.forEach(body)
                }
            }
        } catch {
            throw CommandFailure("volume \(id): \(error)")
        }
    }
}
