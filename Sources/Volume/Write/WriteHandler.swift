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
