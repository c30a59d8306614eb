import Platform
import HTTPServer
import Replication
import HTTPClient
import Locks
import Model
import Needles
import Sockets

/// Passes a large upload on to the other members while it is still arriving.
///
/// The members only spool these pieces. The change itself begins after the last byte, as it does for
/// any upload, and sends just the rest. A slow client therefore holds up no key and no epoch, and
/// after any failure the change sends the whole body.
final class BodyRelay: Sendable {
    /// The sizes of a piece; a small one would not be worth its request.
    private static let pieceBytes: ClosedRange<UInt64> = 2 << 20...8 << 20

    private struct Progress {
        /// The bytes that the member has confirmed.
        var sent: UInt64 = 0
        var isSending = false
        /// The change that waits for the piece in flight.
        var waiter: (@Sendable (BodyPrefix?) -> Void)?
    }

    /// What the request for a piece needs, which the last one keeps beyond the relay's end.
    private struct Route {
        let id = UInt64.random(in: 1 ... .max)
        let spool: Spool
        let file: FileID
        let peers: PeerClient
        let pool: WorkerPool
        let loop: Loop

        /// Sends a part of the spool, and tells `then` whether the member has kept it.
        func send(_ piece: Range<UInt64>, to peer: String, then: @escaping (Bool) -> Void) {
            var request = MemberMessage.request(
                extending: BodyPrefix(id: id, length: piece.lowerBound), to: piece.upperBound,
                of: spool, file, to: peer,
                token: peers.writeToken(file), pool: pool, on: loop)
            request.timeout = ReplicatedWrite.spareMemberTimeout
            peers.http.send(request, on: loop) { then((try? $0.get())?.status == 202) }
        }
    }

    private let route: Route
    /// The members that still get pieces.
    private let members: Mutex<[String: Progress]>

    /// Returns `nil` unless the upload is a client's, and its volume has other members.
    init?(of spool: Spool, _ context: UploadContext) {
        guard !context.head.isReplicate, spool.length >= Self.pieceBytes.lowerBound,
            let others = context.handler.replicas.members(of: context.volume), !others.isEmpty
        else { return nil }
        route = Route(
            spool: spool, file: context.head.fileID, peers: context.handler.path.peers,
            pool: context.handler.directories[context.volume].disk, loop: context.exchange.loop)
        members = Mutex(Dictionary(others.map { ($0, Progress()) }) { first, _ in first })
    }

    deinit {
        // The upload was refused or abandoned, so an empty piece makes the members drop their parts.
        for (peer, progress) in members.withLock({ $0 }) where progress.sent > 0 {
            route.loop.execute { [route, sent = progress.sent] in
                route.send(sent..<sent, to: peer) { _ in }
            }
        }
    }

    /// Sends what the spool has gained to the members that are idle; called on the upload's loop.
    func advance() {
        let length = route.spool.length
        let due = members.withLock { members in
            let due = members.filter {
                !$1.isSending && length - $1.sent >= Self.pieceBytes.lowerBound
            }
            for peer in due.keys { members[peer]?.isSending = true }
            return due.mapValues(\.sent)
        }
        for (peer, start) in due {
            let end = min(length, start + Self.pieceBytes.upperBound)
            route.send(start..<end, to: peer) { [self] isKept in
                endPiece(to: peer, at: isKept ? end : nil)
            }
        }
    }

    /// Records how much a member has; `nil` means that it has failed.
    private func endPiece(to peer: String, at end: UInt64?) {
        let waiter = members.withLock { members in
            let waiter = members.removeValue(forKey: peer)?.waiter
            if let end, waiter == nil { members[peer] = Progress(sent: end) }
            return waiter
        }
        waiter?(end.map { BodyPrefix(id: route.id, length: $0) })
    }

    /// Calls `then` with the part of `body` that a member has, which only one attempt can use.
    func takePrefix(
        of body: NeedleContent.Body, on peer: String,
        then: @escaping @Sendable (BodyPrefix?) -> Void
    ) {
        guard case .spool(let stored) = body, stored === route.spool else { return then(nil) }
        let sent = members.withLock { members -> UInt64? in
            guard let progress = members[peer], progress.waiter == nil else { return 0 }
            guard progress.isSending else { return members.removeValue(forKey: peer)?.sent }
            members[peer]?.waiter = then
            return nil
        }
        if let sent { then(sent > 0 ? BodyPrefix(id: route.id, length: sent) : nil) }
    }
}
