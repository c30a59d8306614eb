import Locks
import Testing

@testable import Sockets

/// How a server and its caller find out that a name has led to the wrong place.
@Suite(.timeLimit(.minutes(1))) struct IdentityTests {
    /// A connection to 10.0.0.1 that was dialed as `a.test:80`, on a loop whose clock the test sets.
    private final class Dialed {
        final class Names: Sendable {
            let addresses = Mutex(["10.0.0.1"])
            let lookups = Atomic(0)
        }

        let loop = Loops.manual().next()
        let names = Names()
        let resolver: Resolver
        let wrongPeers = WrongPeers()
        var peer: DialedPeer?
        var isWaiting = false
        var moves = 0
        var doubts = 0

        init() async {
            resolver = Resolver(reuse: .zero) { [names] _ in
                names.lookups.add(1, ordering: .relaxed)
                return .success(names.addresses.withLock { $0 })
            }
            _ = await resolver.addresses(of: "a.test")
            names.lookups.store(0, ordering: .relaxed)
            loop.open(ScriptedSocket(remoteAddress: "10.0.0.1")) { [self] connection in
                peer = DialedPeer(
                    connection, host: "a.test", name: "a.test:80", resolver: resolver,
                    wrongPeers: wrongPeers)
                peer?.watchName(on: loop) { [unowned self] in
                    isWaiting
                } moved: { [unowned self] in
                    moves += 1
                } doubted: { [unowned self] in
                    doubts += 1
                }
            }
        }

        /// Lets time pass, during which the server keeps sending unless `isSilent`.
        func run(seconds: Int, isSilent: Bool = false) async {
            for _ in 0..<2 * seconds {
                if !isSilent { peer?.noteInput() }
                loop.advance(by: DialedPeer.tickInterval)
                loop.settle()
                while resolver.isLookingUp("a.test") { await Task.yield() }
            }
        }

        var lookups: Int { names.lookups.load(ordering: .relaxed) }
    }

    @Test(arguments: [
        ("a.test:80", true), ("alias:80", true), ("alias:80 A.test:80", true),
        ("alias:80 disk-2", true), ("b.test:80 b.test:80", false), ("a.test:80 disk-3", false),
    ])
    func aServerAcceptsOnlyItsOwnAddressAndIDs(_ header: String, _ isAccepted: Bool) {
        let identity = LocalIdentity(address: { "a.test:80" }, ids: { ["disk-1", "", "disk-2"] })
        #expect(identity.verdict(on: header) == .init(isAccepted: isAccepted, address: "a.test:80"))
    }

    @Test func aHeaderThatAnOlderServerRelayedIsIgnored() {
        let identity = LocalIdentity(address: { "a.test:80" }, ids: { [] })
        #expect(identity.verdict(on: "old:80 old:80", host: "a.test:80") == nil)
        #expect(identity.verdict(on: "old:80 old:80", host: "old:80")?.isAccepted == false)
    }

    @Test func anIdentityIsCheckedOncePerConnection() async throws {
        let dialed = await Dialed()
        let peer = try #require(dialed.peer)
        #expect(peer.header(expecting: "disk-1") == "a.test:80 disk-1")
        peer.noteAccepted(expecting: "disk-1", statement: "a.test:80")
        #expect(peer.header(expecting: "disk-1") == nil && peer.header(expecting: nil) == nil)
        #expect(peer.header(expecting: "disk-2") == "a.test:80 disk-2")
        peer.noteAccepted(expecting: "disk-2", statement: nil)
        #expect(peer.header(expecting: "disk-3") == nil && !peer.isConfirmed)
    }

    @Test func aConfirmedServerIsLookedUpOnlyWhileItKeepsACallerWaiting() async {
        let dialed = await Dialed()
        dialed.peer?.noteAccepted(expecting: nil, statement: "a.test:80")
        dialed.names.addresses.withLock { $0 = ["10.0.0.2"] }
        dialed.isWaiting = true
        await dialed.run(seconds: 60)
        dialed.isWaiting = false
        await dialed.run(seconds: 60, isSilent: true)
        #expect(dialed.lookups == 0 && dialed.moves == 0)
        dialed.isWaiting = true
        await dialed.run(seconds: 1, isSilent: true)
        #expect(dialed.lookups == 1 && dialed.moves == 1)
    }

    @Test(arguments: [nil, "b.test:80"])
    func anUnconfirmedServerIsLookedUpWhileItIsInUse(_ statement: String?) async {
        let dialed = await Dialed()
        dialed.peer?.noteAccepted(expecting: nil, statement: statement)
        dialed.names.addresses.withLock { $0 = ["10.0.0.2", "10.0.0.1"] }
        await dialed.run(seconds: 30)
        #expect(dialed.lookups == 10 && dialed.moves == 0)
        dialed.names.addresses.withLock { $0 = ["10.0.0.2"] }
        await dialed.run(seconds: 3)
        #expect(dialed.moves == 1)
    }

    @Test func aQuietServerIsDoubtedOnceItsNameHasGainedAnAddress() async {
        let dialed = await Dialed()
        dialed.peer?.noteAccepted(expecting: nil, statement: "a.test:80")
        dialed.isWaiting = true
        await dialed.run(seconds: 10, isSilent: true)
        #expect(dialed.doubts == 0)
        dialed.names.addresses.withLock { $0 = ["10.0.0.1", "10.0.0.2"] }
        await dialed.run(seconds: 4, isSilent: true)
        #expect(dialed.doubts > 0 && dialed.moves == 0)
    }

    @Test func aRefusingAddressIsTriedLast() async {
        let dialed = await Dialed()
        dialed.names.addresses.withLock { $0 = ["10.0.0.1", "10.0.0.2"] }
        let reason = dialed.peer?.noteRefused(expecting: "a.test:80", statement: "b.test:80")
        #expect(reason == "its address leads to another server, b.test:80")
        #expect(
            await dialed.resolver.addresses(of: "a.test") == .success(["10.0.0.2", "10.0.0.1"]))
    }

    @Test func redialsBackOffForTheRefusedIdentityOnly() {
        let peers = WrongPeers()
        var now = ContinuousClock.now
        for milliseconds in [50, 100, 200, 400, 800, 1000, 1000] {
            for _ in 0..<3 { peers.note("a:1", expecting: "x", reason: "wrong", now: now) }
            #expect(peers.refusal(of: "a:1", expecting: "y", now: now) == nil)
            #expect(peers.refusal(of: "a:1", expecting: nil, now: now) == nil)
            now += .milliseconds(milliseconds - 1)
            #expect(peers.refusal(of: "a:1", expecting: "x", now: now) == "wrong")
            now += .milliseconds(1)
            #expect(peers.refusal(of: "a:1", expecting: "x", now: now) == nil)
        }
    }
}
