import AdminClient
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// A deleted file that can be restored, as a volume server lists it at `/deleted`.
struct ListedDeletedFile: Decodable {
    var fid: String
    var size: UInt64
    var name: String
    var isChunked: Bool
    /// The time of deletion in Unix seconds, if the server knows it.
    var deleted: UInt64?
    /// Whether `deleted` is in the future, and so says nothing about the time of deletion.
    var isMisdated: Bool?

    /// The text output, with the same columns as for a live file.
    var line: String { "\(Terminal.line(fid))\t\(size)\t\(Terminal.line(name))" }

    var json: String {
        var json = JSONWriter()
        json.object {
            $0.field("fid", fid)
            $0.field("size", size)
            $0.field("name", name)
            $0.field("isChunked", isChunked)
            if let deleted { $0.field("deleted", deleted) }
            if isMisdated == true { $0.field("isMisdated", true) }
        }
        return json.text
    }
}

extension AdminSession {
    /// Calls `body` for each file deleted from a replica in the last `seconds`; 0 means no limit.
    func deletedFiles(
        of id: VolumeID, on node: PeerAddress, within seconds: UInt64,
        _ body: (ListedDeletedFile) -> Void
    ) async throws(CommandFailure) {
        struct Page: Decodable {
            var files: [ListedDeletedFile]
            var next: String?
        }
        var next: NeedleKey? = 0
        while let first = next {
            var request = ClusterRequest(
                node.http, "/deleted?volume=\(id)&from=\(first)&withinSeconds=\(seconds)")
            // The server may have to scan the volume to find the deletion times.
            if seconds > 0 { request.timeout = .seconds(86_400) }
            let response: ClusterClient.Response
            do throws(ClusterError) {
                response = try await client.ask("listing deleted files", request)
            } catch {
                throw CommandFailure("volume \(id): \(error)")
            }
            guard response.status == 200, let page = response.decoded(Page.self) else {
                let reason =
                    response.status == 400
                    ? "it cannot list deleted files: upgrade it" : response.errorMessage
                throw CommandFailure("volume \(id) on \(node.http): \(reason)")
            }
            for file in page.files { body(file) }
            next = page.next.flatMap { NeedleKey($0) }.flatMap { $0 > first ? $0 : nil }
        }
    }
}
