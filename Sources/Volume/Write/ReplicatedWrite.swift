import BucketStorage
import HTTPServer
import HTTPClient
import Model
import Needles
import Platform
import Replication
import Sockets
import Locks

/// A client's write or delete on a replicated volume, across all its attempts.
///
/// `ReplicaHost` decides when to apply, send and retry the change; this type performs the I/O.
final class ReplicatedWrite: Change {
    private struct Progress {
        /// An attempt may have taken effect on some replica.
        var mayHaveEffect = false
        /// The size that the first successful delete removed; retries find nothing to delete.
        var deletedSize: UInt64?
        /// The manifest that the first successful put overwrote; retries find their own file.
        var replaced: ReplacedManifest?
        /// The epoch and version of the first attempt that was sent.
        var firstStamp: ChangeStamp?
        /// The other replicas that were contacted; counted only for metrics.
        var targets: Set<String> = []
        /// The members that have failed to store a large file.
        var failedMembers: Set<String> = []
    }

    /// The shorter timeout for the first attempt at a small change with three or more members.
    ///
    /// If one member is slow, the others can soon continue without it. Retries use the normal
    /// timeout, so that slow disks delay a change but do not fail it.
    static let spareMemberTimeout = Duration.seconds(3)

    private let path: WritePath
    let mutation: Mutation
    let volume: Volume
    /// The event loop that sends the requests to other servers.
    let loop: Loop
    private let completion: @Sendable (Mutation.Outcome) -> Void
    private let progress = Mutex(Progress())
    /// The start time; `nil` while metrics are off.
    private let began: Stopwatch?

    init(
        _ path: WritePath, _ mutation: Mutation, _ volume: Volume, on loop: Loop,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        self.path = path
        self.mutation = mutation
        self.volume = volume
        self.loop = loop
        self.completion = completion
        began = path.instruments.begin(path.instruments.replication(of: mutation))
    }

    func start() {
        path.replicas.submit(self, to: volume) { [self] admission in
            onLoop { self.replicateWithoutEpoch(admission) }
        } completion: { [self] outcome in
            switch outcome {
            case .failure(.notMember(_, let members)) where mutation.isFromClient:
                forward(to: members)
            case .failure(.replicas(let reason)): finish(.failure(.notReplicated(mutation, reason)))
            default: finish(outcome)
            }
        }
    }

    private func replicateWithoutEpoch(_ admission: Admission) {
        if case .gateway = mutation.origin {
            admission.end()
            return finish(.failure(.busy("volume \(volume.id) is in compatibility mode")))
        }
        // The other replicas get the change at once, and would apply what this one has to refuse.
        guard volume.hold != .sealed else {
            admission.end()
            return finish(.failure(.local(.moving(volume.id))))
        }
        let count = volume.replication.copies
        guard count > 1 else {
            return path.applyAlone(mutation, to: volume, admission) { self.finish($0) }
        }
        path.compatibility.replicate(self, replicaCount: count, admission) { [self] outcome in
            switch outcome {
            // The master lists other replicas but not this one. Forward the change to them, unless
            // another server has already forwarded it here.
            case .failure(.notMember) where mutation.hops == 0: forward(to: [])
            default: finish(outcome)
            }
        }
    }

    var key: NeedleKey { mutation.id.key }

    var isAbandoned: Bool { mutation.isAbandoned }

    var generation: UInt64? { mutation.copy?.generation }

    /// Whether the local replica must accept the change before it is sent to other members.
    ///
    /// This applies to a change with preconditions, and to a delete on a read-only replica. If the
    /// local replica refused a change that the other members had applied, the replicas would
    /// differ, and the leader would have to start a new epoch.
    var isConditional: Bool {
        if case .gateway(let change) = mutation.origin, change.isConditional { return true }
        return switch mutation.kind {
        case _ where mutation.copy != nil: true
        case .put: mutation.conditions != nil
        case .delete: mutation.conditions != nil || volume.isReadOnly
        case .check: true
        }
    }

    func apply(
        isRepeated: Bool,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        // The caller's `isRepeated` misses attempts made before the volume entered or left
        // compatibility mode.
        let isRepeated = isRepeated || progress.withLock { $0.mayHaveEffect }
        mutation.apply(to: volume, isRepeated: isRepeated, measuredBy: path.instruments) {
            [self] result in
            switch result {
            case .success(let receipt):
                note(deleted: receipt.deletedSize, replaced: receipt.replaced)
            case .failure(let error): if !error.isRefusal { note(deleted: nil) }
            }
            completion(result)
        }
    }

    func send(
        to peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        guard let relay = mutation.client?.relay, case .put(let content) = mutation.kind else {
            return onLoop { [self] in send(to: peer, stamp, mayRetry: true, completion) }
        }
        relay.takePrefix(of: content.body, on: peer) { [self] prefix in
            onLoop { [self] in send(to: peer, stamp, after: prefix, mayRetry: true, completion) }
        }
    }

    func probe(
        _ peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        onLoop { [self] in
            let timeout = hasSpareMember ? ReplicatedWrite.spareMemberTimeout : nil
            path.peers.probe(
                peer, mutation.id, stamp, timeout: timeout, silenceTimeout: silenceTimeout, on: loop
            ) { outcome, error in
                // A failed probe fails the client's change, so count it in the metrics.
                if let error { self.note(.failure(error), from: peer) }
                completion(outcome)
            }
        }
    }

    private func send(
        to peer: String, _ stamp: ChangeStamp, after prefix: BodyPrefix? = nil, mayRetry: Bool,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        var request = MemberMessage.request(
            mutation, stamp, to: peer, token: path.peers.writeToken(mutation.id), after: prefix,
            pool: path.directories[volume].disk, on: loop)
        if request.timeout == ReplicaUpload.timeout, hasSpareMember, isFirstTry(stamp) {
            request.timeout = ReplicatedWrite.spareMemberTimeout
        }
        request.silenceTimeout = silenceTimeout
        // `HTTPClient` retries on a closed keep-alive connection, except when the body is streamed.
        let retries = if case .source = request.body { mayRetry } else { false }
        path.peers.http.send(request, on: loop) { [self] result in
            if prefix != nil, case .success(let response) = result,
                response.status == MemberMessage.lacksPrefix.code
            {
                return send(to: peer, stamp, mayRetry: mayRetry, completion)
            }
            note(result, from: peer)
            // Retrying is safe because a member recognizes a duplicate by its epoch and version.
            if retries, case .failure(.closed) = result {
                return send(to: peer, stamp, mayRetry: false, completion)
            }
            // A conditional delete reports only the local file, which is the one that met the condition.
            if case .delete = mutation.kind, mutation.conditions == nil,
                case .success(let response) = result,
                let size = MemberMessage.deletedSize(in: response)
            {
                note(deleted: size)
            }
            let outcome = MemberMessage.outcome(of: result, for: mutation)
            if case .failure(.indeterminate(let reason)) = outcome, hasFailedAgain(peer, result) {
                return completion(.failure(.refused(reason)))
            }
            completion(outcome)
        }
    }

    /// Returns whether a member has failed to store a large file for the second time.
    ///
    /// Its disk probably lacks the room, and each further attempt would add the file to the others.
    private func hasFailedAgain(_ peer: String, _ reply: Result<ClientResponse, ClientError>)
        -> Bool
    {
        guard case .put(let content) = mutation.kind,
            content.body.length > UploadContext.memoryLimit,
            case .success(let response) = reply, response.status == 500
        else { return false }
        return progress.withLock { !$0.failedMembers.insert(peer).inserted }
    }

    /// The timeout for a silent member, if the others can go on, or a chunk can go to another volume.
    private var silenceTimeout: Duration? {
        if case .gateway(let change) = mutation.origin, !change.isConditional { return .zero }
        return hasSpareMember ? .zero : nil
    }

    private var hasSpareMember: Bool {
        volume.replication.copies > 2 && (path.replicas.members(of: volume)?.count ?? 0) > 1
    }

    private func isFirstTry(_ stamp: ChangeStamp) -> Bool {
        progress.withLock { progress in
            progress.firstStamp = progress.firstStamp ?? stamp
            return progress.firstStamp == stamp
        }
    }

    /// Counts a replica's response for metrics.
    func note(_ reply: Result<ClientResponse, ClientError>, from replica: String) {
        guard began != nil else { return }
        progress.withLock { _ = $0.targets.insert(replica) }
        path.instruments.noteReply(reply, isPut: mutation.isPut)
    }

    /// Records that a replica may have applied the change.
    private func note(deleted size: UInt64?, replaced: ReplacedManifest? = nil) {
        progress.withLock {
            $0.mayHaveEffect = true
            $0.deletedSize = $0.deletedSize ?? size
            $0.replaced = $0.replaced ?? replaced
        }
    }

    /// Forwards the change to a member, or resubmits it locally if the volume was reopened.
    private func forward(to members: [String]) {
        var next = mutation
        next.isRepeated = next.isRepeated || progress.withLock { $0.mayHaveEffect }
        if let reopened = path.store.volume(volume.id), reopened !== volume {
            return path.submit(next, to: reopened, on: loop) { self.finish($0) }
        }
        Task { [next] in finish(await path.forwarder.forward(next, to: members)) }
    }

    private func finish(_ outcome: Mutation.Outcome) {
        if let began {
            path.instruments.endReplication(
                of: mutation, began, targets: progress.withLock { $0.targets.count }, outcome)
        }
        guard case .success(var receipt) = outcome else { return completion(outcome) }
        let (deletedSize, replaced) = progress.withLock { ($0.deletedSize, $0.replaced) }
        if case .delete = mutation.kind { receipt.deletedSize = deletedSize ?? receipt.deletedSize }
        receipt.replaced = replaced ?? receipt.replaced
        completion(.success(receipt))
    }

    private func onLoop(_ work: @escaping @Sendable () -> Void) {
        if loop.isCurrent { work() } else { loop.execute(work) }
    }
}
