import HTTPClient
import Model
import Needles
import Platform
import Replication
import Sockets
import Synchronization

/// A client's ``Mutation`` of a replicated volume, through all its tries.
final class ReplicatedWrite: Change {
    private struct Progress {
        /// A try may have taken effect on some replica.
        var mayHaveEffect = false
        /// Of the first try that found the file; later ones find nothing.
        var deletedSize: UInt64?
        /// That of the first try that was sent.
        var firstStamp: ChangeStamp?
        /// The other replicas that it was sent to; counted only for metrics.
        var targets: Set<String> = []
    }

    /// How long a member may be silent over a small change if two others can go on without it.
    ///
    /// Only in the first try, so that slow disks delay a change and do not fail it.
    static let spareMemberTimeout = Duration.seconds(3)

    let service: VolumeService
    let mutation: Mutation
    let volume: Volume
    /// Where its requests to other servers run.
    let loop: Loop
    private let completion: @Sendable (Mutation.Outcome) -> Void
    private let progress = Mutex(Progress())
    /// `nil` while metrics are off.
    private let began: ContinuousClock.Instant?

    init(
        _ service: VolumeService, _ mutation: Mutation, _ volume: Volume, on loop: Loop,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        self.service = service
        self.mutation = mutation
        self.volume = volume
        self.loop = loop
        self.completion = completion
        began = service.instruments.begin(service.instruments.replication(of: mutation))
    }

    func start() {
        service.replicas.submit(self, to: volume) { [self] outcome in
            switch outcome {
            case .acknowledged(let receipt): finish(.success(receipt))
            case .failed(let error): finish(.failure(.local(error)))
            case .notReplicated(let reason): finish(.failure(.notReplicated(mutation, reason)))
            case .unavailable(let reason): finish(.failure(.busy(reason)))
            case .elsewhere(let members): forward(to: members)
            case .compatibility(let admission):
                onLoop { FanOut(change: self, admission: admission).start() }
            }
        }
    }

    var key: NeedleKey { mutation.id.key }

    var isAbandoned: Bool { mutation.isAbandoned }

    /// A change that only this replica is likely to refuse also goes here first: made elsewhere, it
    /// would end the epoch.
    var isConditional: Bool {
        switch mutation.kind {
        case .put: mutation.conditions != nil
        case .delete: mutation.conditions != nil || volume.isReadOnly
        case .check: true
        }
    }

    func apply(
        isRepeated: Bool,
        _ completion: @escaping @Sendable (Result<Mutation.Receipt, NeedleError>) -> Void
    ) {
        // An earlier try may have been made in another mode.
        let isRepeated = isRepeated || progress.withLock { $0.mayHaveEffect }
        service.apply(mutation, to: volume, isRepeated: isRepeated) { [self] result in
            switch result {
            case .success(let receipt): note(deleted: receipt.deletedSize)
            case .failure(let error): if !error.isRefusal { note(deleted: nil) }
            }
            completion(result)
        }
    }

    func send(
        to peer: String, _ stamp: ChangeStamp, _ completion: @escaping @Sendable (PeerReply) -> Void
    ) {
        onLoop { [self] in send(to: peer, stamp, mayRetry: true, completion) }
    }

    func probe(
        _ peer: String, _ stamp: ChangeStamp, _ completion: @escaping @Sendable (PeerReply) -> Void
    ) {
        onLoop { [self] in
            let check = Mutation(.check, mutation.id)
            var request = MemberMessage.request(
                check, stamp, to: peer, token: service.changeToken(mutation.id),
                pool: service.directories[volume].disk, on: loop)
            if hasSpareMember { request.timeout = ReplicatedWrite.spareMemberTimeout }
            service.copies.client.send(request, on: loop) { [self] result in
                // The client's change fails with its probe, and the metrics count that.
                if case .failure = result { note(result, from: peer) }
                switch result {
                case .success(let answer): completion(MemberMessage.reply(answer, to: check))
                case .failure(let error): completion(.failed(error.description))
                }
            }
        }
    }

    private func send(
        to peer: String, _ stamp: ChangeStamp, mayRetry: Bool,
        _ completion: @escaping @Sendable (PeerReply) -> Void
    ) {
        var request = MemberMessage.request(
            mutation, stamp, to: peer, token: service.changeToken(mutation.id),
            pool: service.directories[volume].disk, on: loop)
        if request.timeout == CopyMessage.timeout, hasSpareMember, isFirstTry(stamp) {
            request.timeout = ReplicatedWrite.spareMemberTimeout
        }
        // The client itself repeats other requests whose kept-alive connection turns out closed.
        let retries = if case .source = request.body { mayRetry } else { false }
        service.copies.client.send(request, on: loop) { [self] result in
            note(result, from: peer)
            switch result {
            case .success(let answer):
                // Whatever else a member had did not meet the condition here.
                if mutation.conditions == nil, case .delete = mutation.kind {
                    MemberMessage.deletedSize(in: answer).map { note(deleted: $0) }
                }
                completion(MemberMessage.reply(answer, to: mutation))
            // Safe: a member makes the change of one stamp only once.
            case .failure(.closed) where retries: send(to: peer, stamp, mayRetry: false, completion)
            case .failure(let error): completion(.failed(error.description))
            }
        }
    }

    private var hasSpareMember: Bool {
        volume.replication.copies > 2 && service.replicas.members(of: volume)?.count ?? 0 > 1
    }

    private func isFirstTry(_ stamp: ChangeStamp) -> Bool {
        progress.withLock { progress in
            progress.firstStamp = progress.firstStamp ?? stamp
            return progress.firstStamp == stamp
        }
    }

    /// Counts a replica's response for metrics.
    func note(_ reply: Result<ClientAnswer, ClientError>, from replica: String) {
        guard began != nil else { return }
        progress.withLock { _ = $0.targets.insert(replica) }
        service.instruments.noteReply(reply, isPut: mutation.isPut)
    }

    /// A replica may have made the change.
    func note(deleted size: UInt64?) {
        progress.withLock {
            ($0.mayHaveEffect, $0.deletedSize) = (true, $0.deletedSize ?? size)
        }
    }

    /// Hands the change to a member, or to the volume that has replaced this one.
    func forward(to members: [String]) {
        var next = mutation
        next.isRepeated = next.isRepeated || progress.withLock { $0.mayHaveEffect }
        if let reopened = service.store.volume(volume.id), reopened !== volume {
            return service.submit(next, to: reopened, on: loop) { self.finish($0) }
        }
        Task { [next] in finish(await service.forward(next, to: members)) }
    }

    func finish(_ outcome: Mutation.Outcome) {
        service.instruments.endReplication(
            of: mutation, began, targets: progress.withLock { $0.targets.count }, outcome)
        guard case .delete = mutation.kind, case .success(var receipt) = outcome else {
            return completion(outcome)
        }
        receipt.deletedSize = progress.withLock { $0.deletedSize } ?? receipt.deletedSize
        completion(.success(receipt))
    }

    private func onLoop(_ work: @escaping @Sendable () -> Void) {
        if loop.isCurrent { work() } else { loop.execute(work) }
    }
}
