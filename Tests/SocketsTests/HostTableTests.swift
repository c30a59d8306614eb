import Sockets
import Locks
import Testing

@Suite(.timeLimit(.minutes(1))) struct HostTableTests {
    @Test("Every address of a name counts, however it is written")
    func addresses() async {
        let table = HostTable(
            resolver: Resolver { .success($0 == "m" ? ["10.0.0.1", "10.0.0.2", "fd00::1"] : []) })
        for address in ["10.0.0.1", "10.0.0.2", "::ffff:10.0.0.2", "fd00::1", "fd00::1%eth0"] {
            #expect(await table.contains(address, in: ["other", "m"]), "\(address)")
        }
        #expect(await !table.contains("10.0.0.3", in: ["other", "m"]))
        #expect(await !table.contains("10.0.0.1", in: ["other"]))
        #expect(await !table.contains("10.0.0.1", in: []))
    }

    @Test("The system knows this machine, and a number is its own address")
    func system() async {
        let table = HostTable()
        #expect(await table.contains("127.0.0.1", in: ["localhost"]))
        #expect(await table.contains("::1", in: ["localhost"]))
        #expect(await table.contains("10.1.2.3", in: ["10.1.2.3"]))
        #expect(await table.contains("fd00::1", in: ["fd00:0:0::1"]))
        #expect(await !table.contains("10.1.2.3", in: ["127.0.0.1"]))
    }

    @Test("A host that moved is found again; one that cannot be looked up stays where it was")
    func moves() async {
        let place = Mutex(["10.0.0.1"])
        let table = HostTable(
            resolver: Resolver(reuse: .zero) { _ in .success(place.withLock { $0 }) })
        #expect(await table.contains("10.0.0.1", in: ["m"]))
        place.withLock { $0 = ["10.0.0.2"] }
        #expect(await table.contains("10.0.0.2", in: ["m"]))
        #expect(await !table.contains("10.0.0.1", in: ["m"]))
        place.withLock { $0 = [] }
        #expect(await !table.contains("10.0.0.1", in: ["m"]))
        #expect(await table.contains("10.0.0.2", in: ["m"]))
    }

    @Test("Refusals in a row do not look again")
    func pause() async {
        let looks = Atomic(0)
        let resolver = Resolver(reuse: .seconds(600)) { _ in
            looks.add(1, ordering: .relaxed)
            return .success(["10.0.0.1"])
        }
        let table = HostTable(resolver: resolver)
        for _ in 0..<10 { #expect(await !table.contains("10.0.0.9", in: ["m"])) }
        #expect(await table.contains("10.0.0.1", in: ["m"]))
        #expect(looks.load(ordering: .relaxed) == 1)
    }
}
