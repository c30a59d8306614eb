import Model
import ReplicaControl
import Testing

@testable import Mirror

/// A site whose replicas give one fixed reply, at a time that stands still.
private struct FixedSite: SiteAccess, MirrorEnvironment {
    private static let unused = StepError(.refused, "a verdict only reads")
    let name = "site"
    let now = Duration.seconds(1000)
    let reply: PeerReadReply

    func read(_: PeerRead, from _: PeerAddress) -> PeerReadReply { reply }
    func describe(after _: ChangeCursor?, reporting _: MirrorReport?) throws(StepError)
        -> SiteOverview
    { throw Self.unused }
    func change(_: SiteRequest) throws(StepError) { throw Self.unused }
    func listChanges(on _: PeerAddress, after _: ChangeCursor?) throws(StepError) -> ServerChanges {
        throw Self.unused
    }
    func copy(_: CopyRequest, to _: PeerAddress) throws(StepError) -> [CopyRequest.Outcome] {
        throw Self.unused
    }
    func backdate(_: Backdating, on _: PeerAddress) throws(StepError) { throw Self.unused }
    func forecastRoom(for _: [ArrivingVolume]) throws(StepError) -> RoomForecast {
        throw Self.unused
    }
    func admit(_: ArrivalRequest) throws(StepError) -> ArrivalReply { throw Self.unused }
    func sleep(for _: Duration) throws(StepError) { throw Self.unused }
    func spawn(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
        Task { await body() }
    }
    func random() -> UInt64 { 1 }
    func log(_: String, isWarning _: Bool) {}
}

/// The evidence on which the standby gives up its version of a file.
@Suite struct VerdictTests {
    private static let unixSeconds: UInt64 = 1_000_000

    private func record(
        _ fingerprint: UInt64, secondsAgo: UInt64, cookie: UInt32 = 7, isDeleted: Bool = false
    ) -> PeerReadReply.Key {
        var record = PeerReadReply.Key(
            key: 1, fingerprint: fingerprint,
            appendTime: (Self.unixSeconds - secondsAgo) * 1_000_000_000, isDeleted: isDeleted,
            isDamaged: false)
        record.cookie = cookie
        return record
    }

    private func states(_ record: PeerReadReply.Key?, currentFor: Duration) async throws
        -> KeyStates
    {
        var reply = PeerReadReply()
        reply.keys = record.map { [$0] } ?? []
        reply.clock = Self.unixSeconds * 1_000_000_000
        reply.currentFor = currentFor
        let site = FixedSite(reply: reply)
        let replica = SiteReplica(
            site: site, server: PeerAddress(host: "a", port: 1),
            entry: ReplicaEntry(volume: 1, directory: DirectoryID("a"), openID: 1))
        return try await KeyStates([1], on: replica, site)
    }

    /// Judges a key of sites that were last equal 100 seconds ago.
    private func verdict(
        standby: PeerReadReply.Key?, primary: PeerReadReply.Key?, currentFor: Duration = .zero
    ) async throws -> Verdict {
        let standby = try await states(standby, currentFor: .zero)
        let primary = try await states(primary, currentFor: currentFor)
        return Verdict(1, standby: standby, primary: primary, trustedAt: .seconds(900))
    }

    @Test func aMissingFileIsADeleteOnlyIfThePrimaryHasStayedCurrent() async throws {
        let file = record(1, secondsAgo: 200)
        #expect(
            try await verdict(standby: file, primary: nil, currentFor: .seconds(101)) == .replace)
        #expect(
            try await verdict(standby: file, primary: nil, currentFor: .seconds(99)) == .disputed)
    }

    @Test(arguments: [false, true]) func onlyALaterChangeOfTheSameFileReplacesIt(isDelete: Bool)
        async throws
    {
        let file = record(1, secondsAgo: 200)
        let later = record(2, secondsAgo: 50, isDeleted: isDelete)
        let earlier = record(2, secondsAgo: 300, isDeleted: isDelete)
        let otherFile = record(2, secondsAgo: 50, cookie: 8, isDeleted: isDelete)
        #expect(try await verdict(standby: file, primary: later) == .replace)
        #expect(try await verdict(standby: file, primary: earlier) == .disputed)
        #expect(try await verdict(standby: file, primary: otherFile) == .disputed)
    }

    @Test func anEqualFileIsCopiedAgainOnlyIfItIsDamaged() async throws {
        let file = record(1, secondsAgo: 200)
        var damaged = file
        damaged.isDamaged = true
        #expect(try await verdict(standby: file, primary: file) == .equal)
        #expect(try await verdict(standby: damaged, primary: file) == .replace)
    }

    @Test func anExpiredFileIsNoDispute() async throws {
        var file = record(1, secondsAgo: 200)
        file.lastSecond = Self.unixSeconds - 1
        #expect(try await verdict(standby: file, primary: nil) == .expired)
    }
}
