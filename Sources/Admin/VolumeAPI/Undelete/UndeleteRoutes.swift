import Bytes
import FoundationEssentials
import HTTPClient
import HTTPServer
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Volume

/// The routes that list deleted files and restore them.
struct UndeleteRoutes {
    /// The number of keys that one page of `/deleted` covers.
    private static let deletedPageKeys = 4096

    let service: VolumeService

    /// Handles `POST /undelete?fid=…`.
    func undelete(_ request: HTTPRequest, _ exchange: Exchange) {
        guard request.method == .post else {
            return service.respondEmpty(exchange, to: request, 405) { $0.add("Allow", "POST") }
        }
        let query = request.query
        guard let id = try? FileID(query["fid"] ?? "") else {
            return service.respond(
                exchange, to: request, 400, error: "expected a file id such as fid=3,01637037d6")
        }
        guard Undelete.switches.allSatisfy({ [nil, "true", "false"].contains(query[$0]) }) else {
            let names = Undelete.switches.joined(separator: ", ")
            return service.respond(
                exchange, to: request, 400, error: "\(names) must be true or false")
        }
        var undelete = Undelete(
            service: service, id: id, isDryRun: query["dryRun"] == "true",
            isLocal: query["local"] == "true", restoresChunks: query["chunks"] != "false")
        // A dry run normally checks that the volume is writable. A peer that only searches for the
        // file's newest version turns that off with `check=false`. The documented default is off
        // for `local=true&chunks=false`, which is such a search too.
        undelete.checksWrites =
            query["check"].map { $0 == "true" } ?? (!undelete.isLocal || undelete.restoresChunks)
        service.respondLater(request, exchange) { [undelete] json throws(Undelete.Failure) in
            let outcome = try await undelete.run()
            json.object {
                $0.field("fid", id.description)
                $0.field("status", outcome.status.rawValue)
                $0.field("size", outcome.size)
                $0.field("appendedAt", outcome.appendedAt)
                $0.field("chunks", outcome.chunks)
            }
        }
    }

    /// Handles `GET /deleted?volume=…`, returning one page of this replica's deleted files.
    func listDeleted(_ request: HTTPRequest, _ exchange: Exchange) {
        let query = request.query
        guard let id = VolumeID(query["volume"] ?? ""), let first = NeedleKey(query["from"] ?? "0"),
            let within = UInt64(query["withinSeconds"] ?? "0")
        else {
            return service.respond(
                exchange, to: request, 400,
                error: "volume is required; it, from and withinSeconds are decimal numbers")
        }
        guard let volume = service.store.volume(id) else {
            return service.respond(
                exchange, to: request, 404,
                error: service.writePath.forwarder.absence(of: id).description)
        }
        let since = within == 0 ? 0 : WallClock.seconds - min(within, WallClock.seconds)
        service.respondLater(request, exchange) { [self] json throws(Undelete.Failure) in
            let page: (files: [DeletedFile], next: NeedleKey?)
            do {
                // The index has deletion times only after its fingerprints (per-file hashes) have
                // been computed.
                if within > 0, volume.digest == nil {
                    try await service.directories[volume].scan.run {
                        try volume.prepareFingerprints()
                    }
                }
                page = try await service.directories.readers(of: id).run {
                    try volume.deletedFiles(from: first, limit: Self.deletedPageKeys)
                }
            } catch {
                throw Undelete.Failure(status: error.isTemporary ? 503 : 500, text: "\(error)")
            }
            let latest = WallClock.seconds + UInt64(ClockTrust.tolerance)
            json.object {
                $0.array("files") { json in
                    for file in page.files where (file.deletedAt ?? .max) >= since {
                        file.write(to: &json, latest: latest)
                    }
                }
                if let next = page.next { $0.field("next", "\(next)") }
            }
        }
    }
}

extension VolumeService {
    /// Responds with the JSON that `body` writes on another thread, or with its failure.
    func respondLater(
        _ request: HTTPRequest, _ exchange: Exchange,
        _ body: @escaping @Sendable (inout JSONWriter) async throws(Undelete.Failure) -> Void
    ) {
        Task {
            var json = JSONWriter(pretty: request.wantsPretty)
            do throws(Undelete.Failure) {
                try await body(&json)
                exchange.hop { [json] in self.respond(exchange, to: request, 200, json: json) }
            } catch {
                exchange.hop {
                    self.respond(
                        exchange, to: request, HTTPStatus(error.status), error: error.text,
                        retryAfter: error.status == 503 ? 1 : nil)
                }
            }
        }
    }
}

extension DeletedFile {
    /// Writes the file's entry, and marks a time after `latest` as wrong.
    ///
    /// Append times never decrease, so one record from a clock that was ahead misdates later ones.
    fileprivate func write(to json: inout JSONWriter, latest: UInt64) {
        json.object {
            $0.field("fid", id.description)
            $0.field("size", size)
            $0.field("name", name)
            $0.field("isChunked", isChunkManifest)
            if let deletedAt { $0.field("deleted", deletedAt) }
            if (deletedAt ?? 0) > latest { $0.field("isMisdated", true) }
        }
    }
}

extension Undelete {
    fileprivate static let switches = ["dryRun", "local", "chunks", "check"]

    /// Runs this undelete on another server.
    func send(to server: String) async throws(Failure) -> Outcome {
        let path =
            "/undelete?fid=\(id)&dryRun=\(isDryRun)&local=\(isLocal)&chunks=\(restoresChunks)"
            + "&check=\(checksWrites)"
        let token = service.peers.writeToken(id).map { [("Authorization", "Bearer \($0)")] } ?? []
        // The peer is silent while it restores chunks, so allow a long timeout.
        let timeout = Duration.seconds(restoresChunks ? 3600 : 120)
        let result = await service.peers.call { _ in
            let head = ClientRequest.head(
                "POST", path, to: server, headers: token + [("Content-Length", "0")])
            var request = ClientRequest(address: server, head: head)
            request.timeout = timeout
            return request
        }
        switch result {
        case .failure(let error):
            service.locationCache.invalidate(id.volume)
            throw Failure(status: 503, text: error.description)
        case .success(let response):
            let body = Data(response.body.readableBytesView.prefix(4096))
            if response.status == 200,
                let outcome = try? JSONDecoder().decode(Outcome.self, from: body)
            {
                return outcome
            }
            // Releases without this route reject the path as a malformed file id.
            let reason =
                response.status == 400 ? "it has no undelete" : ReplicaUpload.reason(response)
            let status = [404, 503].contains(response.status) ? response.status : 500
            if status == 404 { service.locationCache.invalidate(id.volume) }
            throw Failure(status: status, text: "\(server): \(reason)")
        }
    }
}
