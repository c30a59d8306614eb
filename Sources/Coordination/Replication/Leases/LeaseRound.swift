import Locks
import Model
import Needles
import ReplicaControl

/// One attempt of a replica to be confirmed: by the other members, or else by the leader.
final class LeaseRound: Sendable {
    /// Takes one confirmation, also if it comes after the round has ended.
    typealias Note = @Sendable (LeaseGrant, Grants.Grantor) -> Void

    /// How long the members may take before the leader is asked too, which costs it a commit.
    private static let memberTime = Duration.milliseconds(250)

    private struct Progress {
        /// The number of confirmations that the members still have to give.
        var needed: Int
        var pendingMembers: Int
        var hasAskedLeader = false
        var hasLeaderFailed = false
        var isOver = false
    }

    private let request: LeaseRequest
    private let environment: any ReplicaEnvironment
    private let note: Note
    private let completion: @Sendable (Bool) -> Void
    private let progress: Mutex<Progress>

    /// Asks `members`, of which `needed` must confirm; without any, only the leader is asked.
    static func run(
        _ request: LeaseRequest, members: [String], needed: Int,
        _ environment: any ReplicaEnvironment, note: @escaping Note,
        _ completion: @escaping @Sendable (Bool) -> Void
    ) {
        let round = LeaseRound(
            request, Progress(needed: needed, pendingMembers: members.count), environment,
            note, completion)
        guard !members.isEmpty else { return round.askLeader() }
        environment.after(memberTime) { round.askLeader() }
        for member in members {
            environment.requestLease(on: request.volume, from: member) { grant in
                if let grant { note(grant, .member(member)) }
                round.update { progress in
                    progress.pendingMembers -= 1
                    if grant != nil { progress.needed -= 1 }
                }
            }
        }
    }

    private init(
        _ request: LeaseRequest, _ progress: Progress, _ environment: any ReplicaEnvironment,
        _ note: @escaping Note,
        _ completion: @escaping @Sendable (Bool) -> Void
    ) {
        self.request = request
        self.environment = environment
        self.note = note
        self.completion = completion
        self.progress = Mutex(progress)
    }

    private func askLeader() {
        let isDue = progress.withLock { !exchange(&$0.hasAskedLeader, with: true) && !$0.isOver }
        guard isDue else { return }
        environment.requestLease(fromLeader: request) { [self] grant in
            if let grant { note(grant, .leader(request.directory)) }
            update { if grant != nil { $0.needed = 0 } else { $0.hasLeaderFailed = true } }
        }
    }

    /// Takes an answer, and ends the round once its result is certain.
    private func update(_ take: (inout Progress) -> Void) {
        let (result, needsLeader) = progress.withLock { progress -> (Bool?, Bool) in
            guard !progress.isOver else { return (nil, false) }
            take(&progress)
            let isConfirmed = progress.needed <= 0
            let needsLeader = progress.needed > progress.pendingMembers
            progress.isOver = isConfirmed || (needsLeader && progress.hasLeaderFailed)
            return (progress.isOver ? isConfirmed : nil, needsLeader)
        }
        if let result { completion(result) } else if needsLeader { askLeader() }
    }
}
