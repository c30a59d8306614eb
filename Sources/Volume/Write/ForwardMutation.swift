import HTTPClient
import Model
import Needles
import Platform
import Replication
import Sockets

extension VolumeService {
    /// Has another server coordinate a change whose body is already here.
    ///
    /// Tries `members`, then the servers that the master names. They get an ordinary request, which
    /// SeaweedFS understands too.
    func forward(_ mutation: Mutation, to members: [String]) async -> Mutation.Outcome {
        let id = mutation.id.volume
        let stale = ChangeError.notMember(id, members: members)
        if case .check = mutation.kind { return .failure(stale) }
        guard mutation.hops < Passing.hopLimit else {
            return .failure(.busy("volume \(id) is moving between servers, try again"))
        }
        var attempt = ForwardAttempt(mutation: mutation)
        if let outcome = await attempt.send(to: members, self) { return outcome }
        guard master != nil else { return .failure(attempt.failure ?? absence(of: id)) }
        if store.volume(id) != nil { copies.holders.doubt(id) }
        // The second lookup is fresh: a failure invalidates the cached one.
        for _ in 0..<2 {
            switch await copies.holders.find(id, copies: 1) {
            case .success(let locations):
                if let outcome = await attempt.send(to: locations, self) { return outcome }
            case .failure(let error):
                return .failure(attempt.failure ?? .replicas(error.message(for: id, copies: 1)))
            }
        }
        if let failure = attempt.failure { return .failure(failure) }
        return .failure(store.volume(id) == nil ? await confirmedAbsence(of: id) : stale)
    }

    /// Has one server coordinate a change.
    func forward(_ mutation: Mutation, through address: String) async -> Mutation.Outcome {
        var attempt = ForwardAttempt(mutation: mutation)
        return await attempt.send(to: [address], self)
            ?? .failure(attempt.failure ?? absence(of: mutation.id.volume))
    }

    /// Sends a request that is built on the event loop that sends it.
    func call(
        _ request: @escaping @Sendable (Loop) -> ClientRequest
    ) async -> Result<ClientAnswer, ClientError> {
        let (loop, client) = (loops.next(), copies.client)
        return await withCheckedContinuation { continuation in
            loop.execute {
                client.send(request(loop), on: loop) { continuation.resume(returning: $0) }
            }
        }
    }
}

/// One change on its way from server to server until one of them decides it.
private struct ForwardAttempt {
    var mutation: Mutation
    /// What the last server said.
    var failure: ChangeError?
    var tried: Set<String> = []
    /// No further server is tried after this.
    let deadline = ContinuousClock.now + ReplicaHost.changeTimeout

    /// `nil` if none of these servers decided the change.
    mutating func send(to addresses: [String], _ service: VolumeService) async -> Mutation.Outcome?
    {
        for address in addresses.shuffled()
        where ContinuousClock.now < deadline && tried.insert(address).inserted {
            guard !mutation.isAbandoned else { return .failure(ChangeClient.refusal) }
            let message = ReplicaRequest(forwarding: mutation)
            let token = service.changeToken(mutation.id)
            let pool = service.directories.pool(\.disk, of: mutation.id.volume)
            switch await service.call({ message.request(to: address, token, pool, on: $0) }) {
            case .success(let answer) where answer.status < 500:
                return outcome(of: answer, from: address)
            case .success(let answer):
                (failure, mutation.isRepeated) = (.forwarded(address, answer), true)
            case .failure(let error):
                failure = .replicas(error.description)
                if !error.isBeforeSending { mutation.isRepeated = true }
            }
            service.copies.holders.doubt(mutation.id.volume)
        }
        return nil
    }

    private func outcome(of answer: ClientAnswer, from address: String) -> Mutation.Outcome {
        let id = mutation.id
        switch (mutation.kind, answer.status) {
        case (.put(let content), 200..<300):
            let checksum = CopyMessage.checksum(in: answer) ?? content.body.checksum
            return .success(Mutation.Receipt(checksum: checksum))
        case (.delete, 200..<300):
            return .success(Mutation.Receipt(deletedSize: DeleteMessage.size(answer)))
        case (.delete, 404): return .success(Mutation.Receipt())
        case (.delete, 400): return .failure(.local(.cookieMismatch(id.volume, id.key, id.cookie)))
        default: return .failure(.forwarded(address, answer))
        }
    }
}
