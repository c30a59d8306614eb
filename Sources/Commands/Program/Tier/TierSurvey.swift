import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model
import Platform
import S3Client

/// The bases in the bucket, with the leader's verdict on each.
struct TierSurvey {
    enum State: String { case used, retired, unlisted }

    struct Row: Sendable {
        let folder: TierFolder
        /// The beginning of the keys in the bucket.
        let key: String
        var objects = 0
        var bytes: UInt64 = 0
        var state = State.unlisted
        /// Whether the leader must give up resuming the upload before its objects are deleted.
        var isResumable = false
    }

    private static let parallelDeletes = 16
    private static let patience = Duration.seconds(120)

    private let masters: MasterList
    private let client: S3Client

    init(_ masters: MasterList) throws {
        self.masters = masters
        client = S3Client(
            like: try TierSettings.reloadingClient { Terminal.error("weed: \($0)") },
            JobPatience(Self.patience) { false })
        guard client.isConfigured else {
            throw CommandFailure.state(
                "this command reaches the bucket by itself, but \(TierError.unconfigured), or use -config_dir"
            )
        }
    }

    /// Returns the folders in the order of their volumes; other objects are left out.
    func rows() throws -> [Row] {
        var found: [TierFolder: Row] = [:]
        try list(prefix: TierFolder.root) { object in
            guard let folder = TierFolder.parse(object.key)?.folder else { return }
            found[folder, default: Row(folder: folder, key: client.folder + folder.prefix)]
                .objects += 1
            found[folder]?.bytes &+= object.size
        }
        return try judge(
            found.values.sorted {
                ($0.folder.volume, $0.folder.encoding) < ($1.folder.volume, $1.folder.encoding)
            })
    }

    private func list(prefix: String, _ visit: (ListedObject) -> Void) throws(CommandFailure) {
        do { try client.list(prefix: prefix) { visit($0) } } catch {
            throw CommandFailure("\(error)")
        }
    }

    private func judge(_ rows: [Row]) throws -> [Row] {
        try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            try await cluster.requireJobs()
            try await cluster.awaitWarmUp()
            var rows = rows
            for (index, folder) in rows.map(\.folder).enumerated() {
                let volume = try await cluster.client.ask(
                    CatalogPage.self, "GET", "/vol/replicas",
                    [("volumeId", "\(folder.volume)"), ("objects", "true")],
                    retriesUnreachable: true
                ).volumes.first
                let name = Encoding.name(of: folder.encoding)
                rows[index].isResumable = volume?.resumableEncoding == name && volume?.job == nil
                if rows[index].isResumable {
                    rows[index].state = .retired
                } else if volume?.usedEncodings?.contains(name) == true {
                    rows[index].state = .used
                } else {
                    rows[index].state =
                        volume?.retiredEncodings?.contains(name) == true ? .retired : .unlisted
                }
            }
            return rows
        }
    }

    private func discardUpload(of id: VolumeID) throws {
        try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            do throws(JobFailure) {
                _ = try await cluster.perform(.discardUpload, id)
            } catch {
                throw CommandFailure("volume \(id): its unfinished upload was kept: \(error.text)")
            }
        }
    }

    /// Deletes a folder's objects, if the leader still calls it retired; returns whether it did.
    func delete(_ row: Row) throws -> Bool {
        var keys: [String] = []
        try list(prefix: row.folder.prefix) {
            if TierFolder.parse($0.key)?.folder == row.folder { keys.append($0.key) }
        }
        var current = try judge([row])[0]
        if current.isResumable {
            try discardUpload(of: row.folder.volume)
            current = try judge([row])[0]
        }
        guard current.state == .retired, !current.isResumable else { return false }
        // The first parts go first, so that what an interruption leaves is plainly incomplete.
        keys.sort()
        for batch in keys.batches(of: Self.parallelDeletes) {
            let calls = batch.map { [client] key in
                BackgroundCall<Result<Void, any Error>>(name: "prune") {
                    Result { try client.delete(key) }.mapError { CommandFailure("\($0)") }
                }
            }
            for result in try calls.map({ try $0.wait() }) { try result.get() }
        }
        return true
    }
}
