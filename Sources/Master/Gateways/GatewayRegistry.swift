import Allocation
import BucketMessages
import FoundationEssentials
import Log
import Model
import Platform
import ReplicaControl

/// The leader's handling of gateways' reports, which also keeps the ``GatewayRoster`` current.
package struct GatewayRegistry: Sendable {
    private let core: MasterCore

    package init(_ core: MasterCore) { self.core = core }

    private var roster: GatewayRoster {
        let note = core.consensus.state[.gateways]
        guard !note.isEmpty else { return GatewayRoster() }
        if let known = core.shared.withLock({ $0.leader?.gateways.decoded }), known.note == note {
            return known.roster
        }
        let roster = GatewayRoster(note: note)
        core.shared.withLock { $0.leader?.gateways.decoded = (note, roster) }
        return roster
    }

    /// The gateways; a follower knows only those in the roster, and not how they are doing.
    package var rows: [Gateways.Row] { rows(of: roster) }

    private func rows(of roster: GatewayRoster) -> [Gateways.Row] {
        let gateways = core.shared.withLock { $0.leader?.gateways } ?? Gateways(since: .now)
        return gateways.rows(roster, hasBuckets: !core.newestCatalog.buckets.isEmpty, at: .now)
    }

    /// Whether the cluster has a bucket or a gateway.
    var servesS3: Bool {
        core.configuration.hasGateway || !core.newestCatalog.buckets.isEmpty || !rows.isEmpty
    }

    /// Takes a gateway's report, and returns the part of the response that is about the gateway.
    func take(_ request: LeaderRequest) async -> GatewayReport.Reply {
        let report = try? JSONDecoder().decode(GatewayReport.self, from: Data(request.details.utf8))
        var reply = GatewayReport.Reply(time: Int64(clamping: WallClock.seconds))
        reply.metricsAddress = core.configuration.metricsGateway?.url
        reply.metricsIntervalSeconds = core.configuration.metricsGateway?.intervalSeconds
        reply.keyQuestions = core.shared.withLock { $0.leader?.keyQuestions.all(at: .now) }
        reply.upServers = core.shared.withLock { shared in
            let counts = shared.leader?.gateways.take(
                report, from: request.gateway, hasFailedReload: request.hasFailedReload, at: .now)
            let servers = ClientEvidence.digest(of: shared.topology)
            shared.leader?.evidence.noteServers(servers, at: .now)
            if let counts { shared.history.add(s3: counts) }
            return (report?.suspects ?? []).prefix(GatewayReport.listLimit).filter {
                shared.topology.server(at: $0).map { !$0.isSilent } ?? false
            }
        }
        if let report, !report.failures.isEmpty {
            reply.isIsolated = GatewayReach.isIsolated(
                report, beside: rows.compactMap(\.report), in: core.topology)
        }
        if report?.isStopping == true {
            // This master may stop next, in the same process.
            try? await store()
        } else if case let roster = roster, GatewayRoster(rows(of: roster)) != roster,
            beginStoring()
        {
            // A slow commit must not delay the gateway's next report.
            Task {
                try? await store()
                core.shared.withLock { $0.leader?.isStoringGateways = false }
            }
        }
        return reply
    }

    /// Opens a command's questions about keys, and returns what the gateways have answered so far.
    func ask(_ request: LeaderRequest) throws(BucketError) -> [KeyAnswers] {
        let details = Data(request.details.utf8)
        guard let questions = try? JSONDecoder().decode([KeyQuestion].self, from: details) else {
            throw BucketError(.failed, "details must be a list of questions about keys")
        }
        let isComplete = core.shared.withLock { shared in
            shared.leader?.keyQuestions.ask(questions, at: .now)
            return shared.leader?.gateways.isComplete(at: .now) ?? false
        }
        guard isComplete else {
            throw BucketError(.unavailable, "the leader is new, and may not know all gateways yet")
        }
        return rows.map(KeyAnswers.init)
    }

    private func beginStoring() -> Bool {
        core.shared.withLock { shared in
            defer { shared.leader?.isStoringGateways = true }
            return shared.leader?.isStoringGateways == false
        }
    }

    /// Commits the roster without the gateway at `omitted`, and logs what has changed in it.
    private func store(omitting omitted: String? = nil) async throws(Refusal) {
        var changed: [Gateways.Row] = []
        try await core.changeNote(.gateways) { note in
            let old = GatewayRoster(note: note)
            let rows = rows(of: old).filter { $0.address != omitted }
            changed = rows.filter { row in
                old.gateways.first { $0.address == row.address }.map { $0.goneAt != row.goneAt }
                    ?? true
            }
            return GatewayRoster(rows).note
        }
        for row in changed {
            let metadata = ["url": row.address]
            switch row.state {
            case .up, .awaited: core.logger.info("S3 gateway connected", metadata: metadata)
            case .stopped: core.logger.info("S3 gateway stopped", metadata: metadata)
            case .unresponsive:
                core.logger.warning("S3 gateway is not responding", metadata: metadata)
            }
        }
    }

    /// Takes a gateway off the list; one that still runs returns with its next report.
    package func forget(_ address: String) async throws(Refusal) {
        core.shared.withLock { $0.leader?.gateways.forget(address) }
        try await store(omitting: address)
        core.logger.info("S3 gateway was forgotten", metadata: ["url": address])
    }
}

extension Gateways.Time {
    static var now: Self { Self(instant: .now, milliseconds: WallClock.nanoseconds / 1_000_000) }
}
