import RPC
import Locks
import ReplicaControl
import WireMessages

/// A master whose answers a test gives one by one, and which tells what it heard.
final class ScriptedMaster: RPCService {
    /// What a stream of reports is answered with.
    enum Reaction: Sendable {
        /// Takes the reports.
        case member(MasterPb_HeartbeatResponse)
        /// Takes the reports, and answers each with the next of these.
        case updates([MasterPb_HeartbeatResponse])
        /// Answers once and goes on reading.
        case respond(MasterPb_HeartbeatResponse)
        /// Answers and ends the stream with an error.
        case refuse(MasterPb_HeartbeatResponse?, String)
        /// Never answers.
        case silent
    }

    /// What was heard, in order.
    enum Event: Sendable {
        case opened
        case heartbeat(MasterPb_Heartbeat)
        case closed
    }

    private struct State {
        var leader = ""
        var topologyID = ""
        var masters: [String] = []
        var reactions: [Reaction] = []
        var last = Reaction.member(.init())
    }

    private let state = Mutex(State())
    private let heard: AsyncStream<Event>.Continuation
    /// What was heard; one reader.
    let events: AsyncStream<Event>
    let streams = Count()
    /// How often it was asked who leads.
    let questions = Count()

    init() { (events, heard) = AsyncStream.makeStream() }

    /// Who it says leads, and of which cluster with which masters.
    func lead(_ leader: String, topologyID: String = "", masters: [String] = []) {
        state.withLock {
            $0.leader = leader
            $0.masters = masters
            $0.topologyID = topologyID
        }
    }

    /// What the next streams are answered with; the last one goes for all later ones.
    func react(_ reactions: Reaction...) { state.withLock { $0.reactions = reactions } }

    private func nextReaction() -> Reaction {
        state.withLock { state in
            if !state.reactions.isEmpty { state.last = state.reactions.removeFirst() }
            return state.last
        }
    }

    func register(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Seaweed.getMasterConfiguration) { _, _ in self.configuration() }
        routes.unary(MasterPb_Seaweed.lookupVolume) { request, _ in self.lookUp(request) }
        routes.bidirectional(MasterPb_Seaweed.sendHeartbeat) { requests, responses, _ in
            try await self.take(requests, responses)
        }
    }

    private func configuration() -> MasterPb_GetMasterConfigurationResponse {
        questions.add()
        let state = state.withLock { $0 }
        return .with {
            $0.leader = state.leader
            $0.topologyID = state.topologyID
            $0.masters = state.masters
        }
    }

    private func lookUp(
        _ request: MasterPb_LookupVolumeRequest
    ) -> MasterPb_LookupVolumeResponse {
        .with {
            $0.volumeIDLocations = request.volumeOrFileIds.map { id in
                .with {
                    $0.volumeOrFileID = id
                    if id == "7" {
                        $0.locations = [.with { $0.url = "10.0.0.9:8080" }]
                    } else {
                        $0.error = "volume id \(id) not found"
                    }
                }
            }
        }
    }

    private func take(
        _ reports: RPCAsyncSequence<MasterPb_Heartbeat>,
        _ response: RPCWriter<MasterPb_HeartbeatResponse>
    ) async throws {
        streams.add()
        heard.yield(.opened)
        defer { heard.yield(.closed) }
        let reaction = nextReaction()
        var count = 0
        for try await heartbeat in reports {
            heard.yield(.heartbeat(heartbeat))
            count += 1
            if case .updates(let responses) = reaction, count <= responses.count {
                try await response.write(responses[count - 1])
            }
            guard count == 1 else { continue }
            switch reaction {
            case .updates: break
            case .member(let reply), .respond(let reply): try await response.write(reply)
            case .refuse(let reply, let text):
                if let reply { try await response.write(reply) }
                throw RPCError(code: .unknown, message: text)
            case .silent: break
            }
        }
    }
}

/// Reads what a scripted master heard.
struct Hearing {
    private var iterator: AsyncStream<ScriptedMaster.Event>.Iterator

    init(_ master: ScriptedMaster) { iterator = master.events.makeAsyncIterator() }

    /// The next report that satisfies the condition.
    mutating func heartbeat(
        where condition: (MasterPb_Heartbeat) -> Bool = { _ in true }
    ) async -> MasterPb_Heartbeat {
        while let event = await iterator.next() {
            if case .heartbeat(let heartbeat) = event, condition(heartbeat) { return heartbeat }
        }
        return .init()
    }

    /// Waits until a stream ended.
    mutating func closed() async {
        while let event = await iterator.next() { if case .closed = event { return } }
    }
}
