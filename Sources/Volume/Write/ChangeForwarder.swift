import HTTPClient
package import Model
import Needles
package import Replication

/// Forwards a fully received write or delete when the local replica is absent or is not a member.
package struct ChangeForwarder: Sendable {
    let store: VolumeStore
    let locationCache: LocationCache
    let peers: PeerClient
    let address: OwnAddress
    let hasMaster: Bool

    /// Forwards a change to one of `members`, or else to a server that the master lists.
    ///
    /// The server receives an ordinary client request, which SeaweedFS understands too.
    func forward(_ mutation: Mutation, to members: [String]) async -> Mutation.Outcome {
        let id = mutation.id.volume
        let stale = ChangeError.notMember(id, members: members)
        if case .check = mutation.kind { return .failure(stale) }
        guard mutation.hops < Forwarding.hopLimit else {
            return .failure(.busy("volume \(id) is moving between servers, try again"))
        }
        var attempt = ForwardAttempt(mutation: mutation)
        if let outcome = await attempt.send(to: members, self) { return outcome }
        guard hasMaster else { return .failure(attempt.failure ?? absence(of: id)) }
        if store.volume(id) != nil { locationCache.invalidate(id) }
        // Try twice: a failed send invalidates the cached locations, so a second volume lookup may
        // find other servers.
        for _ in 0..<2 {
            switch await locationCache.find(id, copies: 1) {
            case .success(let locations):
                if let outcome = await attempt.send(to: locations, self) { return outcome }
            case .failure(let error):
                return .failure(attempt.failure ?? .replicas(error.message(for: id, copies: 1)))
            }
        }
        if let failure = attempt.failure { return .failure(failure) }
        return .failure(store.volume(id) == nil ? await confirmedAbsence(of: id) : stale)
    }

    /// Forwards a change to one specific server.
    func forward(_ mutation: Mutation, through address: String) async -> Mutation.Outcome {
        var attempt = ForwardAttempt(mutation: mutation)
        return await attempt.send(to: [address], self)
            ?? .failure(attempt.failure ?? absence(of: mutation.id.volume))
    }

    /// Returns the error for a change of a volume that is not open on this server.
    package func absence(of id: VolumeID) -> ChangeError {
        switch store.lookup(id) {
        case .open, .opening: .busy("volume \(id) is loading, try again")
        case .failed(let reason):
            .replicas("volume \(id) is unavailable on \(address.url): \(reason)")
        case .outOfReach(let reason):
            .replicas("volume \(id) not found on \(address.url): \(reason)")
        case .absent: .local(.noVolume(id))
        }
    }

    /// Like ``absence(of:)``, but returns "no such volume" only if the master does not know the
    /// volume either.
    package func confirmedAbsence(of id: VolumeID) async -> ChangeError {
        let absence = absence(of: id)
        guard case .local = absence, await !locationCache.isUnknown(id) else { return absence }
        return .busy("volume \(id) is not on \(address.url), try again")
    }

}

/// The state of one change while it is offered to one server after another.
private struct ForwardAttempt {
    var mutation: Mutation
    /// The error from the last server tried.
    var failure: ChangeError?
    var tried: Set<String> = []
    /// The time after which no further server is tried.
    let deadline = ContinuousClock.now + ReplicaHost.changeTimeout

    /// Sends the change to the untried `addresses` in random order, until one responds with a
    /// status below 500.
    ///
    /// - Returns: The outcome, or `nil` if every server failed or the deadline passed.
    mutating func send(to addresses: [String], _ forwarder: ChangeForwarder) async -> Mutation
        .Outcome?
    {
        for address in addresses.shuffled()
        where ContinuousClock.now < deadline && tried.insert(address).inserted {
            guard !mutation.isAbandoned else { return .failure(ChangeClient.refusal) }
            let message = ReplicaRequest(forwarding: mutation)
            switch await forwarder.peers.send(message, to: address) {
            case .success(let response) where response.status < 500:
                return outcome(of: response, from: address)
            case .success(let response):
                failure = ChangeError(response, from: address)
                mutation.isRepeated = true
            case .failure(let error):
                failure = .replicas(error.description)
                if !error.isBeforeSending { mutation.isRepeated = true }
            }
            forwarder.locationCache.invalidate(mutation.id.volume)
        }
        return nil
    }

    private func outcome(of response: ClientResponse, from address: String) -> Mutation.Outcome {
        let id = mutation.id
        switch (mutation.kind, response.status) {
        case (.put(let content), 200..<300):
            let checksum = ReplicaUpload.checksum(in: response) ?? content.body.checksum
            return .success(ChangeReceipt(checksum: checksum))
        case (.delete, 200..<300):
            return .success(ChangeReceipt(deletedSize: DeleteMessage.size(response)))
        case (.delete, 404): return .success(ChangeReceipt())
        case (.delete, 400): return .failure(.local(.cookieMismatch(id.volume, id.key, id.cookie)))
        default: return .failure(ChangeError(response, from: address))
        }
    }
}
