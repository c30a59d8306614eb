@testable import ClusterClient
import Log
import Sockets
import Locks
import Testing

@testable import CommandSupport
@testable import Program

@Suite(.timeLimit(.minutes(1))) struct ListenAddressTests {
    @Test func aStartWaitsForItsNameAndItsAddress() async throws {
        let responses = Mutex<[Resolver.LookupResult]>([
            .failure(.lookupFailed), .failure(.noSuchHost), .success(["192.0.2.1"]),
            .success(["127.0.0.1"]),
        ])
        let resolver = Resolver(reuse: .zero) { _ in responses.withLock { $0.removeFirst() } }
        let lines = Mutex<[String]>([])
        let logger = Logger { line in lines.withLock { $0.append(line) } }
        let found = try await ListenAddress.wait(
            for: "store", pause: .zero, resolver: resolver, logger: logger)
        #expect(found.text == "store (127.0.0.1)")
        let said = lines.withLock { $0 }
        #expect(said.count == 3 && said[0].contains("Temporary failure in name resolution"))
    }

    @Test(arguments: [Resolver.LookupResult.failure(.lookupFailed), .success(["192.0.2.1"])])
    func aFailureThatLastsEndsWithAStatusThatIsRestarted(response: Resolver.LookupResult) async {
        let failure = await #expect(throws: CommandFailure.self) {
            try await ListenAddress.wait(
                for: "store", within: .zero, resolver: Resolver { _ in response }, logger: .silent)
        }
        #expect(failure?.exitCode == 1)
        #expect(failure?.description.hasPrefix("cannot listen on store: ") == true)
    }

    @Test(arguments: [
        (["127.0.1.1"], "store", ["127.0.1.1"], true),
        (["127.0.0.1"], "10.0.0.1", ["10.0.0.1"], true),
        (["10.0.0.2"], "10.0.0.1", ["10.0.0.1"], true),
        (["0.0.0.0"], "fd00::1", ["fd00::1"], true),
        (["127.0.0.1"], "localhost", ["::1", "127.0.0.1"], false),
        (["0.0.0.0"], "store", ["10.0.0.1"], false),
        (["10.0.0.2"], "203.0.113.1", ["203.0.113.1"], false),
    ])
    func anAdvertisedAddressThatIsNotListenedOnIsAWarning(
        bound: [String], advertised: String, addresses: [String], warns: Bool
    ) {
        let warning = ListenAddress(host: bound[0], bound: bound).warning(
            advertised: advertised, addresses: addresses
        ) { !$0.hasPrefix("203.") }
        #expect((warning != nil) == warns)
    }

    @Test func bracketsAreTakenOffAnIPv6Address() {
        #expect(["[::1]", "::1", "[a]"].map(AdvertisedAddress.bare) == ["::1", "::1", "[a]"])
    }
}
