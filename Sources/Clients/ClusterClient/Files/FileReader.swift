import HTTPClient
import Model
import Locks

/// Reads files from whichever replica answers, and retries through restarts and broken connections.
final class FileReader: Sendable {
    /// What is read of a file.
    private enum Part {
        case head
        /// The stored list of a chunked file's chunks.
        case manifest
        case content(TargetFile)

        var target: TargetFile? { if case .content(let file) = self { file } else { nil } }

        func request(for fid: String, at url: String) -> ClusterRequest {
            switch self {
            case .head: ClusterRequest(url, "/\(fid)", method: "HEAD")
            case .manifest: ClusterRequest(url, "/\(fid)?cm=false")
            case .content: ClusterRequest(url, "/\(fid)")
            }
        }
    }

    /// The number of cached locations at which the cache is emptied.
    private static let volumeLimit = 16_384

    private let cluster: ClusterClient
    /// The cached locations of volumes.
    ///
    /// They are cached only if reads need no token, because a token takes a lookup for each file.
    private let known = Mutex<[VolumeID: Locations]>([:])

    init(_ cluster: ClusterClient) { self.cluster = cluster }

    func head(_ fid: String) async throws(ClusterError) -> ClusterClient.Response {
        try await read(fid, "checking \(fid)", .head)
    }

    func manifest(_ fid: String) async throws(ClusterError) -> ClusterClient.Response {
        try await read(fid, "reading the manifest \(fid)", .manifest)
    }

    /// Writes the whole file to `file`, and returns the headers of the last response.
    func download(_ fid: String, into file: TargetFile) async throws(ClusterError) -> ResponseHead {
        try await read(fid, "downloading \(fid)", .content(file)).head
    }

    /// Reads a part of a file with retries; `what` describes the operation in errors.
    private func read(_ fid: String, _ what: String, _ part: Part)
        async throws(ClusterError) -> ClusterClient.Response
    {
        guard let volume = (try? FileID(fid))?.volume else { throw .badFileID(fid) }
        var wait = Patience.Wait(for: "a replica", cluster)
        var cached = known.withLock { $0[volume] }
        var furthest = UInt64(0)
        while true {
            let locations = if let cached { cached } else { try await locate(fid, in: volume) }
            do throws(ClusterError) {
                return try await read(fid, what, at: locations, part)
            } catch {
                if case .local = error { throw error }
                // A server that has gone must not be tried again for each further file.
                if error.isPassing { known.withLock { $0[volume] = nil } }
                // Cached locations may be outdated, so the first retry looks them up again at once.
                guard cached.take() == nil else { continue }
                let length = part.target?.length ?? 0
                // A download that has got further than before earns a new wait.
                if length > furthest { wait.restart() }
                furthest = max(furthest, length)
                guard error.isPassing else { throw error }
                try await wait.pause(after: error)
            }
        }
    }

    private func locate(_ fid: String, in volume: VolumeID) async throws(ClusterError) -> Locations
    {
        let locations = try await cluster.locate(fid, forReading: true)
        known.withLock { known in
            if known.count == Self.volumeLimit { known.removeAll() }
            known[volume] = locations.token == nil ? locations : nil
        }
        return locations
    }

    /// Tries each replica once.
    ///
    /// If all fail, a temporary error is thrown in preference, because that replica may still have
    /// the file.
    private func read(
        _ fid: String, _ what: String, at locations: Locations, _ part: Part
    )
        async throws(ClusterError) -> ClusterClient.Response
    {
        var failures: [ClusterError] = []
        let file = part.target
        for url in locations.urls {
            var request = part.request(for: fid, at: url)
            request.authorize(locations.token)
            request.headers = file?.continuation ?? []
            do throws(ClusterError) {
                let response =
                    if let file { try await cluster.save(what, request, in: file) } else {
                        try await cluster.ask(what, request)
                    }
                guard [200, 206].contains(response.status) else {
                    let text = response.status == 404 ? "no such file" : response.errorMessage
                    throw .refused(what: what, address: url, status: response.status, text: text)
                }
                // The replica that has answered is cached alone, so that a hung server does not
                // delay every further file.
                if !failures.isEmpty, let volume = (try? FileID(fid))?.volume {
                    known.withLock { $0[volume]? = Locations(urls: [url], token: nil) }
                }
                return response
            } catch {
                if case .local = error { throw error }
                failures.append(error)
            }
        }
        throw failures.last(where: \.isPassing) ?? failures.last ?? .badFileID(fid)
    }
}
