internal import Flags
internal import Model
internal import RPC
internal import Wire
internal import WireMessages

extension VolumeAdmin {
    /// `weed volume files`.
    struct Files: Runnable {
        static let command = Command(
            "files", "List the files in online volumes.",
            details: """
                weed volume files 3
                weed volume files 3 | cut -f1 | xargs weed download -dir=/backup

                Prints one tab-separated line per file: id, size in bytes and name. The server \
                reads the whole volume from its disk; file contents are not transferred.
                """, Files.init)

        let admin: AdminFlags
        let node: PeerAddress?
        let numbers: VolumeNumbers

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            node = flags.node("node", "Read the replica on this volume server (host:port).")
            numbers = VolumeNumbers(flags)
        }

        func check() throws { _ = try numbers.ids() }

        func run() throws {
            let (ids, node, format) = (try numbers.ids(), node, admin.format)
            try Cluster.with(admin.masters) { cluster async throws(CommandFailure) in
                var count = 0
                for volume in try await cluster.volumes(named: ids) {
                    guard let copy = try volume.copies(on: node).first else { continue }
                    try await cluster.files(of: volume.id, on: copy.node) { file in
                        if format == .json {
                            Terminal.out((count == 0 ? "[" : ",") + Files.json(file))
                        } else {
                            Terminal.out(Files.line(file))
                        }
                        count += 1
                    }
                }
                if format == .json { Terminal.out(count == 0 ? "[]" : "]") }
            }
        }

        private static func id(_ file: VolumeServerPb_ReadAllNeedlesResponse) -> String {
            "\(FileID(volume: file.volumeID, key: file.needleID, cookie: file.cookie))"
        }

        private static func line(_ file: VolumeServerPb_ReadAllNeedlesResponse) -> String {
            let name = Terminal.line(String(decoding: file.name, as: UTF8.self))
            return "\(id(file))\t\(file.fileSize)\t\(name)"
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

extension Cluster {
    /// Hands on every file of a volume, without its data.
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
                    for try await file in files { body(file) }
                }
            }
        } catch {
            throw CommandFailure("volume \(id): \(error)")
        }
    }
}
