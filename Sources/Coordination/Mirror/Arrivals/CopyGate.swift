import Model
import ReplicaControl
import Locks

/// Asks the standby's leader when each volume that the standby lacks may begin to be copied.
///
/// The leader admits volumes as it has room for them. It holds those under way, which means that it
/// does not encode, move or tier them yet. The gate asks in the background, so it delays no round.
final class CopyGate: Sendable {
    /// A volume of which the standby has yet to get a complete copy.
    struct Candidate: Sendable {
        var volume: ArrivingVolume
        /// Whether the standby has files of it already, so that it needs no admission.
        var hasBegun: Bool
        /// Whether its attempts keep failing, so that the others go first.
        var isFailing = false
        /// Whether the copy would begin now if admitted; a volume that is not ready loses its
        /// admission.
        var isReady = true
    }

    /// The maximum number of volumes under way, which is enough to keep all heavy ``VolumeTasks``
    /// busy.
    private static let limit = 16
    /// How often the holds are renewed.
    private static let renewalInterval = Duration.seconds(1)
    /// How often the leader is asked whether the remaining volumes fit.
    private static let forecastInterval = Duration.seconds(30)

    private struct State {
        var admitted: Set<VolumeID> = []
        /// The volumes that the leader was last told to hold, and when.
        var told: (held: Set<VolumeID>, at: Duration) = ([], .zero)
        /// The leader's last answer, if it has left a wanted volume waiting.
        var delay: ArrivalReply?
        var forecast = RoomForecast()
        var forecastAt: Duration?
        var isAsking = false
    }

    private let site: any ArrivalAccess
    private let name: String
    private let environment: any MirrorEnvironment
    private let copier: UInt64
    private let state = Mutex(State())

    init(_ site: any ArrivalAccess, name: String, _ environment: any MirrorEnvironment) {
        self.site = site
        self.name = name
        self.environment = environment
        copier = environment.random()
    }

    func isAdmitted(_ id: VolumeID) -> Bool { state.withLock { $0.admitted.contains(id) } }

    /// The problems to report: a lack of room, and the reason why the next volume waits.
    var problems: [MirrorFindings.Problem] {
        state.withLock { state in
            var all =
                state.forecast.warning(about: name).map { [MirrorFindings.Problem(.noRoom, $0)] }
                ?? []
            if let delay = state.delay, !delay.delay.isEmpty {
                all.append(
                    .init(delay.isBlocked ? .noRoom : .unavailable, "on \(name), \(delay.delay)"))
            }
            return all
        }
    }

    /// Takes a round's candidates, and asks the leader about them in the background.
    func update(_ candidates: [Candidate]) {
        let now = environment.now
        let question = state.withLock { state -> (ArrivalRequest, needsForecast: Bool)? in
            state.admitted.formIntersection(candidates.lazy.filter(\.isReady).map(\.volume.id))
            if candidates.isEmpty {
                state.forecast = RoomForecast()
                state.delay = nil
            }
            guard !state.isAsking else { return nil }
            let request = request(for: candidates, state)
            let held = Set(request.held.map(\.id))
            let needsRenewal = !held.isEmpty && now - state.told.at >= Self.renewalInterval
            guard !request.wanted.isEmpty || held != state.told.held || needsRenewal else {
                return nil
            }
            state.isAsking = true
            let isOutdated = state.forecastAt.map { now - $0 >= Self.forecastInterval } ?? true
            return (request, isOutdated && !candidates.isEmpty)
        }
        guard let (request, needsForecast) = question else { return }
        _ = environment.spawn { [self] in
            await ask(request, about: candidates, needsForecast: needsForecast)
            state.withLock { $0.isAsking = false }
        }
    }

    /// Returns the request that holds the volumes under way, and asks to begin the next ones.
    private func request(for candidates: [Candidate], _ state: State) -> ArrivalRequest {
        func isHeld(_ candidate: Candidate) -> Bool {
            candidate.hasBegun || state.admitted.contains(candidate.volume.id)
        }
        // Failing volumes go last, and those with steps first, because they need the most room.
        func rank(_ candidate: Candidate) -> (Int, Int, VolumeID) {
            let id = candidate.volume.id
            return (candidate.isFailing ? 1 : 0, state.forecast.withSteps.contains(id) ? 0 : 1, id)
        }
        let held = candidates.filter(isHeld).sorted { rank($0) < rank($1) }.map { candidate in
            var volume = candidate.volume
            volume.isStalled = candidate.hasBegun && candidate.isFailing
            return volume
        }
        let waiting = candidates.filter { !isHeld($0) }
        let free = max(0, Self.limit - held.count { !$0.isStalled })
        let wanted = free == 0 ? [] : waiting.filter(\.isReady).sorted { rank($0) < rank($1) }
        return ArrivalRequest(
            copier: copier, held: Array(held.prefix(ArrivalRequest.volumeLimit)),
            wanted: wanted.prefix(free).map(\.volume),
            remainingBytes: waiting.reduce(0) { $0 &+ $1.volume.bytes })
    }

    private func ask(_ request: ArrivalRequest, about candidates: [Candidate], needsForecast: Bool)
        async
    {
        var request = request
        let now = environment.now
        // An error is ignored, because the rounds report a leader that does not answer, and ask
        // again.
        do throws(StepError) {
            if needsForecast {
                let volumes = candidates.map(\.volume).sorted { $0.id < $1.id }
                let forecast = try await site.forecastRoom(for: volumes)
                request = state.withLock { state in
                    state.forecast = forecast
                    state.forecastAt = now
                    return self.request(for: candidates, state)
                }
            }
            let admission = try await site.admit(request)
            let admitted = request.wanted.prefix(admission.count).map(\.id)
            state.withLock { [request] state in
                state.admitted.formUnion(admitted)
                state.told = (Set(request.held.map(\.id) + admitted), now)
                state.delay = admitted.count < request.wanted.count ? admission : nil
            }
        } catch {}
    }
}
