import HTTPServer
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Volume

/// Handles `GET /live?volume=…`, which lists one page of a replica's file ids without reading their
/// data.
struct LiveFilesRoute {
    /// The most keys that one page covers.
    private static let pageKeys = 4096

    let service: VolumeService

    func list(_ request: HTTPRequest, _ exchange: Exchange) {
        let query = request.query
        guard let id = VolumeID(query["volume"] ?? ""), let first = NeedleKey(query["from"] ?? "0"),
            let limit = Int(query["limit"] ?? "\(Self.pageKeys)"),
            (1...Self.pageKeys).contains(limit),
            let isOnlyChunked = Bool(query["onlyChunked"] ?? "false")
        else {
            return service.respond(
                exchange, to: request, 400,
                error: "volume is required; it and from are decimal numbers, limit is from 1 to "
                    + "\(Self.pageKeys), and onlyChunked is true or false")
        }
        guard let volume = service.store.volume(id) else {
            return service.respond(
                exchange, to: request, 404,
                error: service.writePath.forwarder.absence(of: id).description)
        }
        service.respondLater(request, exchange) { [service] json throws(Undelete.Failure) in
            let page: LivePage
            do {
                page = try await service.directories.readers(of: id).run {
                    try volume.liveFiles(from: first, limit: limit)
                }
            } catch {
                throw Undelete.Failure(status: error.isTemporary ? 503 : 500, text: "\(error)")
            }
            json.object {
                $0.array("files") { json in
                    for file in page.files where file.isChunkManifest || !isOnlyChunked {
                        json.object {
                            $0.field("fid", file.id.description)
                            $0.field("size", file.size)
                            $0.field("isChunked", file.isChunkManifest)
                            $0.field("isDamaged", file.isDamaged)
                        }
                    }
                }
                $0.field("isIncomplete", page.isIncomplete)
                if let next = page.next { $0.field("next", "\(next)") }
            }
        }
    }
}
