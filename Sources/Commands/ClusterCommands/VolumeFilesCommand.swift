import AdminDocuments
import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

extension VolumeAdmin {
    /// `weed volume files`.
    struct Files: Runnable {
        static let command = Command(
            "files", "List the files in online volumes.",
            details: """
                weed volume files 3
                weed volume files -deleted -within=2h 3 | cut -f1 | xargs weed undelete

                Prints one tab-separated line per file: id, size in bytes and name. The server \
                reads every file's metadata; file contents are not transferred. To save \
                the files, use `weed export`.

                The chunks of a large file are files too, and deleting one destroys that file. \
                -skipChunks leaves them out, and -o json marks them. Both first search the metadata \
                of all volumes, because any file can list a chunk.
                """, Files.init)

        let admin: AdminFlags
        let node: PeerAddress?
        let isDeleted: Bool
        let skipsChunks: Bool
        let within: String?
        let selection: ClusterVolumes

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            node = flags.node("node", "Read the replica on this volume server (host:port).")
            isDeleted = flags.isOn(
                "deleted", "List the deleted files that `weed undelete` can restore.")
            skipsChunks = flags.isOn(
                "skipChunks", "Leave out chunks, and show chunked files with their whole size.")
            within = flags.optional(
                "within", "With -deleted, only files deleted within this time: 30m, 2h or 7d.")
            selection = ClusterVolumes(flags)
        }

        func check() throws {
            try selection.check()
            _ = try withinSeconds()
            guard !(skipsChunks && isDeleted) else {
                throw UsageError("-skipChunks cannot be combined with -deleted")
            }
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
            let ids = try selection.ids(admin.masters, includingNames: false)
            let node = node
            let format = admin.format
            let isDeleted = isDeleted
            let seconds = try withinSeconds()
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                var count = 0
                var misdated = [VolumeID: Int]()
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
                let volumes = try await cluster.volumes(named: ids)
                if volumes.contains(where: { $0.encoded?.isTiered == true }) {
                    TerminalConsole.terminal.notice(
                        "the names of tiered files come from the object store, with a small download for each"
                    )
                }
                let chunks = try await findChunks(in: volumes, cluster)
                func list(_ volume: ListedVolume) async throws(CommandFailure) {
                    guard let node = try volume.replicas(on: node).first?.node else { return }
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
                        try await cluster.files(of: volume.id, on: node) { file in
                            var file = file
                            if skipsChunks {
                                guard chunks?.owners[file.id] == nil else { return }
                                if let size = chunks?.sizes[file.id] { file.dataSize = size }
                            }
                            if format == .json { return addJSON(Files.json(file, chunks)) }
                            Files.addLine(file, to: &output)
                        }
                    }
                }
                // A server reports damage after the volume's intact files.
                var failures: [String] = []
                for volume in volumes {
                    do throws(CommandFailure) {
                        try await list(volume)
                    } catch {
                        guard volumes.count > 1, !Task.isCancelled else { throw error }
                        failures.append(error.description)
                    }
                }
                if format == .json, count == 0 { output.add("[]") }
                guard failures.isEmpty else {
                    throw CommandFailure(
                        "\(Quantity.count(failures.count, "volume")) not listed in full: "
                            + failures.listed(separator: "; "))
                }
                guard misdated.isEmpty else {
                    throw CommandFailure(
                        "left out \(Quantity.count(misdated.values.reduce(0, +), "deleted file")) of "
                            + "volume \(misdated.keys.sorted().listed()): a clock was ahead, so "
                            + "their times of deletion are unknown; list them without -within")
                }
            }
        }

        /// Maps the chunks if the output needs that; `-skipChunks` fails unless all are known.
        private func findChunks(in volumes: [ListedVolume], _ cluster: AdminSession)
            async throws(CommandFailure) -> ChunkMap?
        {
            guard skipsChunks || (admin.format == .json && !isDeleted) else { return nil }
            let chunks = await ChunkMap.find(for: Set(volumes.map(\.id)), cluster)
            guard let gap = chunks.gap else { return chunks }
            let problem = "cannot tell all chunks from files: \(gap)"
            guard !skipsChunks else { throw CommandFailure(problem) }
            TerminalConsole.terminal.notice(problem)
            return chunks
        }

        private static func addLine(
            _ file: VolumeServerPb_ReadAllNeedlesResponse, to output: inout LineBuffer
        ) {
            output.add(file.id.description, endingWith: "\t")
            output.add(String(file.fileSize), endingWith: "\t")
            output.add(Terminal.line(String(decoding: file.name, as: UTF8.self)))
        }

        private static func json(_ file: VolumeServerPb_ReadAllNeedlesResponse, _ chunks: ChunkMap?)
            -> String
        {
            var json = JSONWriter()
            json.object {
                $0.field("fid", file.id.description)
                $0.field("size", file.fileSize)
                $0.field("name", String(decoding: file.name, as: UTF8.self))
                $0.field("mime", String(decoding: file.mime, as: UTF8.self))
                $0.field("modified", file.lastModified)
                if chunks?.sizes[file.id] != nil { $0.field("isChunked", true) }
                if let owner = chunks?.owners[file.id] {
                    $0.field("isChunk", true)
                    $0.field("chunkOf", owner.description)
                } else if let chunks, chunks.gap == nil {
                    $0.field("isChunk", false)
                }
            }
            return json.text
        }
    }
}

extension VolumeServerPb_ReadAllNeedlesResponse {
    fileprivate var id: FileID { FileID(volume: volumeID, key: needleID, cookie: cookie) }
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
