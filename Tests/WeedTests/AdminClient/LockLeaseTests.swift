import Testing

@testable import AdminClient
@testable import ClusterClient

@Suite(.timeLimit(.minutes(1))) struct LockLeaseTests {
    /// Returns the error with which a lease ends work that would take an hour.
    private func loss(of lease: LockLease<Int>) async -> String? {
        await #expect(throws: ClientFailure.self) {
            try await lease.hold(renewingEvery: .milliseconds(1)) {
                _ = try? await Task.sleep(for: .seconds(3600))
            }
        }?.description
    }

    @Test func aRefusedRenewalStopsTheWork() async {
        let lease = LockLease(0, lifetime: .seconds(3600)) {
            $0 < 3 ? .granted($0 + 1) : .refused("already locked by shell")
        }
        let error = await loss(of: lease)
        #expect(error?.contains("the admin lock was lost (already locked by shell)") == true)
        #expect(lease.token == 3)
    }

    @Test(arguments: [0, 3600])
    func unansweredRenewalsStopTheWorkOnceTheLeaseExpires(delay: Int) async {
        let began = ContinuousClock.now
        let lease = LockLease(0, lifetime: .milliseconds(50)) { _ in
            try? await Task.sleep(for: .seconds(delay))
            return .unanswered
        }
        let error = await loss(of: lease)
        #expect(error?.contains("no leader renewed it in time") == true)
        #expect(ContinuousClock.now - began >= .milliseconds(50))
    }

    @Test func workThatEndsInTimeKeepsItsResult() async throws {
        let lease = LockLease(0, lifetime: .seconds(3600)) { .granted($0) }
        let result = try await lease.hold(renewingEvery: .milliseconds(1)) { 7 }
        #expect(result == 7)
    }
}
