import HTTPServer
import Images
import Model
import Needles
import ReplicaControl
import Replication
import Sockets

/// Turns HTTP uploads and deletes into ``Mutation``s for the ``WritePath``, and sends the
/// responses.
///
/// Methods that take an `Exchange` are called on that request's event
/// loop.
package final class WriteHandler: Responder, Sendable {
    let path: WritePath
    package let configuration: VolumeConfiguration
    let counters: Counters
    let prefixes = BodyPrefixes()
    /// Rotates uploaded photos; `nil` if image processing is disabled.
    let images: ImageProcessor?
    package let serverHeader: String
    /// The preformatted header lines of an ``UploadResponse``.
    let uploadLines: [UInt8]
    /// The same lines for a request with an `Origin` header.
    let crossOriginUploadLines: [UInt8]

    var store: VolumeStore { path.store }
    var directories: Directories { path.directories }
    var replicas: ReplicaHost { path.replicas }
    var locationCache: LocationCache { path.forwarder.locationCache }
    var url: String { path.forwarder.address.url }

    init(
        path: WritePath, configuration: VolumeConfiguration, counters: Counters,
        images: ImageProcessor?, serverHeader: String
    ) {
        self.path = path
        self.configuration = configuration
        self.counters = counters
        self.images = images
        self.serverHeader = serverHeader
        let first = "Content-Type: application/json\r\nServer: \(serverHeader)\r\n"
        let last = "X-Content-Type-Options: nosniff\r\n"
        uploadLines = Array((first + last).utf8)
        crossOriginUploadLines = Array(first.utf8) + CrossOrigin.originLines + Array(last.utf8)
    }

    /// Defers a request if a move has paused the volume's writes, and returns whether it did.
    ///
    /// `again` is called when writes resume. If they do not resume in time, the request fails with
    /// 503. A change replicated by another server (`isReplicate`) is never deferred. Call this
    /// before reading the body.
    func deferIfPaused(
        _ request: HTTPRequest, _ exchange: Exchange, for volume: Volume, isReplicate: Bool,
        _ again: @escaping () -> Void
    ) -> Bool {
        // `WritePause` waits for the requests tagged with the volume's id. Tag this one first, so
        // that a pause that begins just after the check still waits for it.
        exchange.subject = UInt64(volume.id)
        guard !isReplicate, path.compatibility.pause.isPaused(volume) else { return false }
        exchange.subject = 0
        wait(request, exchange, volume.id, until: .now + WritePause.timeout, again)
        return true
    }

    private func wait(
        _ request: HTTPRequest, _ exchange: Exchange, _ id: VolumeID,
        until end: ContinuousClock.Instant, _ again: @escaping () -> Void
    ) {
        exchange.loop.after(WritePause.pollInterval) { [self] in
            guard exchange.isConnected else { return }
            exchange.noteWait(since: end - WritePause.timeout)
            guard store.volume(id).map(path.compatibility.pause.isPaused) ?? false else {
                return again()
            }
            guard ContinuousClock.now < end else {
                counters.count(counters.failures)
                let error = NeedleError.moving(id).description
                return respond(exchange, to: request, 503, error: error, retryAfter: 1)
            }
            wait(request, exchange, id, until: end, again)
        }
    }

    /// Checks that a volume in compatibility mode has enough replicas, and then calls `receive` to
    /// read the upload.
    ///
    /// If replicas are missing, the request fails without its body being read. If the master's
    /// lookup omits this server, the request is forwarded. In other modes the replica knows its
    /// peers without a lookup, so `receive` is called at once.
    func checkReplicas(
        _ request: HTTPRequest, _ exchange: Exchange, of volume: Volume,
        then receive: @escaping () -> Void
    ) {
        let count = volume.replication.copies
        guard count > 1, replicas.phase(of: volume) == .compatibility else { return receive() }
        locationCache.find(volume.id, copies: count, on: exchange.loop) { result in
            switch result {
            case .success where self.locationCache.isLeftOut(volume.id):
                self.forwardWrite(request, exchange, volume.id)
            case .success: receive()
            case .failure(let error):
                self.counters.count(self.counters.failures)
                self.respond(
                    exchange, to: request, 500, error: error.message(for: volume.id, copies: count))
            }
        }
    }

    /// Refuses a replicated change with 409, reporting the file's newer version; see
    /// ``ChangeVersions``.
    func refuseSuperseded(_ exchange: Exchange, to request: HTTPRequest, _ newest: UInt64) {
        var json = JSONWriter()
        json.object { $0.field("error", LegacyError.concurrentChange) }
        respond(exchange, to: request, 409, json: json) {
            $0.add(ChangeVersions.header, String(newest))
        }
    }
}
