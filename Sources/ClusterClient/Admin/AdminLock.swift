internal import Glibc
internal import Model
internal import Wire
internal import WireMessages

extension AdminSession {
    /// The lock that the original's shell takes.
    private static let lock = "shell"
    /// Masters forget a lock that was not renewed for 10 s.
    private static let renewal = Duration.seconds(3)

    /// Runs `body` while nobody else changes the cluster by hand; refused with the name of whoever does.
    ///
    /// Nothing stays locked: what ends without giving the lock back loses it within seconds.
    package func exclusively<Value: Sendable>(
        _ purpose: String, _ body: () async throws(ClientFailure) -> Value
    ) async throws(ClientFailure) -> Value {
        let first: MasterPb_LeaseAdminTokenResponse
        do throws(ClientFailure) {
            first = try await lease(after: .init(), purpose)
        } catch {
            throw AdminSession.isLocked(error.description)
        }
        let renewal = Task {
            var last = first
            while (try? await Task.sleep(for: AdminSession.renewal)) != nil {
                // a new leader knows of no locks and gives it anew
                if let next = try? await lease(after: last, purpose) { last = next }
            }
            return last
        }
        let result: Result<Value, ClientFailure>
        do throws(ClientFailure) {
            result = .success(try await body())
        } catch {
            result = .failure(error)
        }
        renewal.cancel()
        let last = await renewal.value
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

    /// Throws when somebody changes the cluster by hand; for work that takes long, and that masters do by
    /// themselves too.
    package func checkUnlocked() async throws(ClientFailure) {
        let status = try await ask(
            MasterPb_Seaweed.getAdminLockStatus, .with { $0.lockName = AdminSession.lock })
        guard !status.isLocked else {
            throw AdminSession.isLocked(
                "\(leader.http): already locked by \(status.clientName): \(status.message)")
        }
    }

    /// A refusal, and what to do if it is that of a lock.
    private static func isLocked(_ refusal: String) -> ClientFailure {
        guard refusal.contains("already locked by") else { return ClientFailure(refusal) }
        // a shell says nothing of what it does
        let text = refusal.hasSuffix(": ") ? String(refusal.dropLast(2)) : refusal
        return ClientFailure(
            "\(text); try again when the admin lock is released: a shell releases it on unlock or exit"
        )
    }

    private static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        guard unsafe gethostname(&name, name.count - 1) == 0 else { return "unknown host" }
        return String(
            decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
