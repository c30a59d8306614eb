import Access
import HTTPServer
import Model
import Needles
import Shards
import Replication
import Sockets

/// Serves GET and HEAD requests for files.
///
/// Data in the page cache is served on the event loop; other reads go through a worker pool.
/// `ReadPlan` builds the response without touching the connection, and `ReadJob` sends it.
enum ReadPath {
    /// Serves a read locally, or from another server if the local replica is absent or may be
    /// stale.
    ///
    /// `urlName` is the file name in `/3/01637037d6/name.jpg`, if any. Called on the event loop.
    static func serve(
        _ request: HTTPRequest, _ exchange: Exchange, fileID: FileID, urlName: String?,
        context: ReadContext
    ) {
        if request.hasHeader(Forwarding.relayHeader) { exchange.noteRelayed() }
        guard let volume = context.store.volume(fileID.volume) else {
            guard let shards = context.unconverted.host.volume(fileID.volume) else {
                return RemoteRead.serve(request, exchange, fileID: fileID, context: context)
            }
            let job = ReadJob(
                request: request, ask: ReadRequest(request, urlName: urlName), exchange: exchange,
                fileID: fileID, context: context, isInUnconvertedShards: true)
            return context.unconverted.read(job, from: shards)
        }
        if volume.bucket != nil, !mayRead(volume, request, exchange, context) {
            return exchange.respond(401, body: .empty) {
                $0.add(AccessControl.refusalHeader, "the file belongs to an S3 bucket")
            }
        }
        let job = ReadJob(
            request: request, ask: ReadRequest(request, urlName: urlName), exchange: exchange,
            fileID: fileID, context: context)
        context.replicas.withReadRule(of: volume, on: exchange.loop) { rule in
            job.perform(.first(under: rule, mayForward: job.mayForward), in: volume)
        }
    }

    /// Returns whether a caller may read a bucket's file by its id.
    ///
    /// Another server relays the reads of any client. The ids of names can be computed, so they stay
    /// closed even to this machine, on which a proxy may run.
    private static func mayRead(
        _ volume: Volume, _ request: HTTPRequest, _ exchange: Exchange, _ context: ReadContext
    ) -> Bool {
        !volume.kind.hasHashedKeys && !request.isFromServer
            && context.access.admitsReader(request, exchange)
    }
}

extension ReplicaHost {
    /// Passes `then` the ``ReadRule``, which says which replica may serve a read.
    ///
    /// `then` is called synchronously if the rule is already known, and later on `loop` otherwise.
    func withReadRule(of volume: Volume, on loop: Loop, _ then: @escaping (ReadRule) -> Void) {
        let rule = reads.rule(of: volume)
        guard case .pending = rule else { return then(rule) }
        reads.awaitRule(of: volume, loop.returning(then))
    }
}
