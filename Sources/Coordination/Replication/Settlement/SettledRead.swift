import Locks
package import Model
package import Needles
import ReplicaControl

/// Checks that what one read of names has seen is on all members, so that no later epoch undoes it.
///
/// The value is created before the read, and asked afterwards. The rule holds at every member.
package struct SettledRead: Sendable {
    /// How long a read waits, after which its gateway tries another member.
    private static let waitLimit = Duration.seconds(2)

    private enum Verdict {
        case settled
        /// This server is coordinating a change.
        case running
        /// Only the other members know whether a change is complete.
        case received
        /// Only the next epoch decides, or it has decided during the read.
        case undecided
    }

    private let host: ReplicaHost
    private let replica: Replica
    private let activations: UInt64

    /// Returns `nil` if the volume was closed.
    package init?(of volume: Volume, on host: ReplicaHost) {
        guard let replica = host.replica(volume) else { return nil }
        self.host = host
        self.replica = replica
        activations = replica.state.withLock { $0.unsettled.activations }
    }

    /// The keys that have unsettled changes now, as far as they are known.
    package var unsettledKeys: Set<NeedleKey> {
        replica.state.withLock {
            $0.unsettled.runningKeys.union($0.partialKeys ?? []).union($0.unsettled.copied ?? [])
        }
    }

    /// Whether the leader has said that no epoch begins until another member returns.
    package var awaitsMember: Bool { replica.state.withLock { $0.standby?.awaitsMember == true } }

    /// Returns whether the version of a key that the read has seen is settled already.
    package func isSettled(_ key: NeedleKey) -> Bool {
        replica.state.withLock { verdict(on: CollectionOfOne(key), through: .max, $0) } == .settled
    }

    /// Waits until the versions that the read has seen of `keys` are settled, and returns whether they are.
    package func settle(_ keys: [NeedleKey]) async -> Bool {
        let settlement = Settlement(host: host, replica: replica)
        let ticket = replica.state.withLock { $0.unsettled.lastTicket }
        let deadline = host.environment.now + Self.waitLimit
        while true {
            let (found, generation, epoch) = replica.state.withLock {
                (verdict(on: keys, through: ticket, $0), $0.generation, $0.stampEpoch)
            }
            switch found {
            case .settled: return true
            case .running: break
            case .received: settlement.ask(forReader: true)
            case .undecided:
                // A change that has reached only some members usually ends the epoch by itself.
                if replica.state.withLock({ $0.partialKeys?.isEmpty == false }) {
                    settlement.endEpoch(epoch)
                }
                return false
            }
            let hasWaited = await withCheckedContinuation {
                (waiter: CheckedContinuation<Bool, Never>) in
                let waits = host.wait(for: replica, since: generation, until: deadline) {
                    waiter.resume(returning: true)
                }
                if !waits { waiter.resume(returning: false) }
            }
            guard hasWaited else { return false }
        }
    }

    private func verdict(
        on keys: some Collection<NeedleKey>, through ticket: UnsettledChanges.Ticket,
        _ state: Replica.State
    ) -> Verdict {
        guard state.unsettled.activations == activations, let partial = state.partialKeys,
            let copied = state.unsettled.copied,
            !keys.contains(where: { partial.contains($0) || copied.contains($0) })
        else { return .undecided }
        if state.unsettled.awaitsStart(through: ticket)
            || keys.contains(where: { state.unsettled.hasReceived($0, through: ticket) })
        {
            return state.status.phase == .active ? .received : .undecided
        }
        return keys.contains { state.unsettled.isCoordinating($0, through: ticket) }
            ? .running : .settled
    }
}
