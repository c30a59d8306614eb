import Model
import Needles
package import ReplicaControl
import Locks

/// A volume server's knowledge of its site's role, which decides whose changes replicas admit.
///
/// Servers learn of a new role at different times, so every member asks its own gate.
package final class SiteGate: Sendable {
    private struct State {
        var obeyed = SiteState()
        var stored = SiteState()
        /// The replicas that were applying changes when the site was fenced, and may not have
        /// finished.
        var draining: [Replica] = []
    }

    private let state = Mutex(State())
    /// Whether the role serves clients, which their changes can check without taking the lock.
    private let isOpen = Atomic(true)

    /// The newest role that the server has heard of.
    package var obeyed: SiteState { state.withLock { $0.obeyed } }

    /// The newest role that the server would obey after a restart.
    package var stored: SiteState { state.withLock { $0.stored } }

    /// Records that a role has been written to disk.
    package func noteStored(_ site: SiteState) {
        state.withLock { if site.isNewer(than: $0.stored) { $0.stored = site } }
    }

    var admitsClients: Bool { isOpen.load(ordering: .sequentiallyConsistent) }

    /// Returns why a client's change, or a copy for `generation`, is refused, or `nil` if it is
    /// admitted.
    ///
    /// The caller must hold its replica's lock while it admits a change, so that a fence either
    /// refuses the change or finds the replica draining.
    package func refusal(generation: UInt64? = nil) -> String? {
        generation == nil && admitsClients ? nil : obeyed.refusal(generation: generation)
    }

    /// Obeys a role unless a newer one is known; calls must not overlap.
    func obey(_ site: SiteState, replicas: () -> [Replica]) {
        guard site.isNewer(than: obeyed) else { return }
        state.withLock { $0.obeyed = site }
        isOpen.store(site.role.servesClients, ordering: .sequentiallyConsistent)
        let draining = site.role == .fenced ? replicas().filter(\.isChanging) : []
        state.withLock { $0.draining = draining }
    }

    /// Returns the volumes that may still finish a change which was admitted before the fence.
    func drainingVolumes() -> [VolumeID] {
        // The replicas are asked outside the gate's lock, because an admission takes that lock
        // while it holds its replica's.
        let idle = Set(
            state.withLock { $0.draining }.filter { !$0.isChanging }.map(ObjectIdentifier.init))
        return state.withLock { state in
            state.draining.removeAll { idle.contains(ObjectIdentifier($0)) }
            return state.draining.map(\.volume.id)
        }
    }
}

extension Replica {
    fileprivate var isChanging: Bool { state.withLock { $0.admitted > 0 } }
}
