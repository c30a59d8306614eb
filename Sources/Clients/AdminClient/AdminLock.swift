package import ClusterClient
import Glibc
import Model
import ReplicaControl
import Sockets
import WireMessages

extension AdminSession {
    /// The name of the cluster-wide lock that admin commands share with SeaweedFS's shell.
    private static let lock = "shell"
    /// How long masters keep a lock that is not renewed.
    private static let lifetime = Duration.seconds(10)
    private static let renewal = Duration.seconds(3)

    /// Runs `body` under the admin lock, or throws an error that names the lock's current owner.
    ///
    /// The lock is a lease, so it expires within seconds if this process dies. If the lease is
    /// lost, `body` is cancelled, and its further calls fail.
    package func exclusively<Value: Sendable>(
        _ purpose: String, _ body: @escaping @Sendable () async throws(ClientFailure) -> Value
    ) async throws(ClientFailure) -> Value {
        let first: MasterPb_LeaseAdminTokenResponse
        do throws(ClientFailure) {
            first = try await lease(after: .init(), purpose)
        } catch {
            throw AdminSession.lockFailure(error.description)
        }
        let held = LockLease(first, lifetime: AdminSession.lifetime) { last in
            do throws(ClientFailure) {
                // A new leader has no lock state, and grants the lease again.
                return .granted(try await lease(after: last, purpose))
            } catch {
                return LegacyError.isLockRefusal("\(error)") ? .refused("\(error)") : .unanswered
            }
        }
        let result = try await held.hold(renewingEvery: AdminSession.renewal) {
            () -> Result<Value, ClientFailure> in
            do throws(ClientFailure) {
                return .success(try await body())
            } catch {
                return .failure(error)
            }
        }
        let last = held.token
        _ = try? await ask(
            MasterPb_Seaweed.releaseAdminToken,
            .with {
                $0.lockName = AdminSession.lock
                $0.previousToken = last.token
                $0.previousLockTime = last.lockTsNs
            })
        return try result.get()
    }

    private func lease(
        after last: MasterPb_LeaseAdminTokenResponse, _ purpose: String
    ) async throws(ClientFailure) -> MasterPb_LeaseAdminTokenResponse {
        try await ask(
            MasterPb_Seaweed.leaseAdminToken,
            .with {
                $0.lockName = AdminSession.lock
                $0.previousToken = last.token
                $0.previousLockTime = last.lockTsNs
                $0.clientName = "\(AdminSession.hostName), process \(getpid())"
                $0.message = purpose
            })
    }

    /// Throws if another client holds the admin lock, without taking the lock.
    package func checkUnlocked() async throws(ClientFailure) {
        let status = try await ask(
            MasterPb_Seaweed.getAdminLockStatus, .with { $0.lockName = AdminSession.lock })
        guard !status.isLocked else {
            throw AdminSession.lockFailure(
                "\(leader.http): \(LegacyError.lockHeld) \(status.clientName): \(status.message)")
        }
    }

    /// Converts an error message to a failure, adding advice if the lock is held.
    private static func lockFailure(_ refusal: String) -> ClientFailure {
        guard LegacyError.isLockRefusal(refusal) else { return ClientFailure(refusal) }
        // SeaweedFS's shell gives no purpose, which leaves a trailing colon.
        let text = refusal.hasSuffix(": ") ? String(refusal.dropLast(2)) : refusal
        return ClientFailure(
            "\(text); try again when the admin lock is released: a shell releases it on unlock or exit"
        )
    }

    /// The name of this machine, for messages elsewhere.
    package static var hostName: String { MachineName.plain ?? "unknown host" }
}
