import Dispatch
import Locks
import Testing

@testable import Sockets

/// Lookups, and the connections and listeners that depend on them.
@Suite(.timeLimit(.minutes(1))) struct ResolverTests {
    /// Connects and closes again; gives the connection's source address.
    private func dial(
        _ host: String, _ port: Int, _ resolver: Resolver, from sources: [String] = [],
        within limit: Duration = .seconds(20)
    ) async -> Result<String, SocketError> {
        await withCheckedContinuation { waiting in
            let loop = Loops.shared.next()
            loop.execute {
                loop.connect(
                    host: host, port: port, within: limit, resolver: resolver,
                    from: sources.compactMap { SocketAddress($0, port: 0) }
                ) { result in
                    let source = result.map(\.localAddress)
                    try? result.get().close()
                    waiting.resume(returning: source)
                }
            }
        }
    }

    private func listen(_ host: String) async throws -> Listener {
        try await Listener.start(host: host, port: 0, on: .shared) { $0.close() }
    }

    @Test func hangingNamesDelayNoOtherAndAreAskedForOnce() async {
        let gate = DispatchSemaphore(value: 0)
        let asked = Mutex<[String]>([])
        let resolver = Resolver(reuse: .seconds(600)) { name in
            asked.withLock { $0.append(name) }
            if name != "quick" { gate.wait() }
            return .success(["10.0.0.1"])
        }
        let slow = (0..<16).map { "slow\($0)" }
        for name in slow + slow + slow { resolver.lookUp(name) }
        #expect(await resolver.addresses(of: "quick") == .success(["10.0.0.1"]))
        for _ in slow { gate.signal() }
        for name in slow { #expect(await resolver.addresses(of: name) == .success(["10.0.0.1"])) }
        #expect(asked.withLock { $0.count } == slow.count + 1)
    }

    @Test func lookupsBeyondTheLimitFailTemporarily() async {
        let gate = DispatchSemaphore(value: 0)
        let resolver = Resolver { _ in
            gate.wait()
            return .success(["10.0.0.1"])
        }
        for index in 0..<Resolver.lookupLimit { resolver.lookUp("slow\(index)") }
        #expect(await resolver.addresses(of: "more") == .failure(.lookupFailed))
        for _ in 0...Resolver.lookupLimit { gate.signal() }
        _ = await resolver.addresses(of: "slow0")
        #expect(await resolver.addresses(of: "more") == .success(["10.0.0.1"]))
    }

    @Test func onlyASuccessfulLookupReplacesAddresses() async {
        let response = Mutex<Resolver.LookupResult>(.failure(.lookupFailed))
        let resolver = Resolver(reuse: .zero) { _ in response.withLock { $0 } }
        let failure = await resolver.addresses(of: "m")
        #expect(failure == .failure(.lookupFailed))
        #expect(SocketError.lookupFailed.description == "Temporary failure in name resolution")
        let steps: [(Resolver.LookupResult, String)] = [
            (.success(["10.0.0.1"]), "10.0.0.1"), (.failure(.lookupFailed), "10.0.0.1"),
            (.failure(.noSuchHost), "10.0.0.1"), (.success(["10.0.0.2"]), "10.0.0.2"),
        ]
        for (next, expected) in steps {
            response.withLock { $0 = next }
            #expect(await resolver.addresses(of: "m") == .success([expected]))
        }
    }

    @Test func aLookupDoesNotCountAgainstTheConnectTimeout() async throws {
        let listener = try await listen("127.0.0.1")
        let resolver = Resolver { _ in
            _ = DispatchSemaphore(value: 0).wait(timeout: .now() + .milliseconds(1200))
            return .success(["127.0.0.1"])
        }
        #expect(
            await dial("m", listener.port, resolver, within: .seconds(1)) == .success("127.0.0.1"))
        await listener.close()
    }

    @Test func aHangingLookupLeavesTheLastAddressInUseUntilItAnswers() async throws {
        let old = try await listen("127.0.0.1")
        let new = try await listen("127.0.0.2")
        let gate = DispatchSemaphore(value: 0)
        let count = Atomic(0)
        let resolver = Resolver(reuse: .zero) { _ in
            let number = count.add(1, ordering: .relaxed).newValue
            if number == 2 { gate.wait() }
            return .success([number == 1 ? "127.0.0.1" : "127.0.0.2"])
        }
        for _ in 0..<3 { _ = try await dial("m", old.port, resolver).get() }
        gate.signal()
        _ = await resolver.addresses(of: "m")
        _ = try await dial("m", new.port, resolver).get()
        await old.close()
        await new.close()
    }

    @Test(arguments: [
        (["127.0.0.7"], "127.0.0.7"), (["::1", "127.0.0.7"], "127.0.0.7"), (["::1"], "127.0.0.1"),
        (["192.0.2.1"], "127.0.0.1"), ([], "127.0.0.1"),
    ])
    func aConnectionComesFromASourceThatFitsItsDestination(sources: [String], expected: String)
        async throws
    {
        let listener = try await listen("127.0.0.1")
        #expect(
            await dial("127.0.0.1", listener.port, .shared, from: sources) == .success(expected))
        await listener.close()
    }

    @Test func everyLocalAddressOfANameIsBound() async throws {
        let resolver = Resolver { name in
            .success(["192.0.2.1"] + (name == "here" ? ["127.0.0.1", "127.0.0.2"] : []))
        }
        let bound = try await Listener.localAddresses(of: "here", resolver: resolver)
        #expect(bound == ["127.0.0.1", "127.0.0.2"])
        await #expect(throws: SocketError.self) {
            try await Listener.localAddresses(of: "elsewhere", resolver: resolver)
        }
        let listener = try await listen("localhost")
        for host in try await Listener.localAddresses(of: "localhost") {
            _ = try await dial(host, listener.port, .shared).get()
        }
        await listener.close()
    }

    @Test func aWhiteListWithLocalhostAdmitsBothOfItsAddresses() {
        for (entry, admits) in [
            ("127.0.0.1", true), ("127.0.0.0/8", true), ("127.0.0.2", false), ("0.0.0.0/0", false),
        ] {
            #expect(
                NetworkList([IPNetwork(entry)].compactMap(\.self)).admits(IPAddress("::1"))
                    == admits)
        }
    }
}
