import Access
import Sockets
import Testing

@testable import Master

@Suite struct EnforcementTests {
    private func decided(_ policy: AccessPolicy, servesS3: Bool = false) -> [Enforcement?] {
        [.founded, .migrating, .inherited, nil].map {
            Enforcement(policy, origin: $0, servesS3: servesS3)
        }
    }

    @Test func onlyAMigrationLetsStrangersJoinByDefault() {
        #expect(decided(AccessPolicy()) == [.strangers, .off, .newServers, nil])
        #expect(
            decided(AccessPolicy(), servesS3: true) == [.strangers, .strangers, .strangers, nil])
    }

    @Test func aWhiteListOrKeyAlsoEndsTheStayOfKnownServers() {
        var keyed = AccessPolicy()
        keyed.readTokens = TokenKeys(key: "k", lifetime: 10)
        for policy in [keyed, AccessPolicy(whiteList: ["10.0.0.1"].compactMap { IPNetwork($0) })] {
            #expect(decided(policy) == [.all, .off, .newServers, nil])
        }
    }

    @Test(arguments: [true, false])
    func theSettingDecidesAlone(enforces: Bool) {
        var policy = AccessPolicy()
        policy.enforces = enforces
        #expect(decided(policy, servesS3: true).allSatisfy { $0 == (enforces ? .all : .off) })
    }

    @Test func aKnownServerMayLookUpButNotAssign() {
        func refused(isKnown: Bool) -> [Permission] {
            [.assign, .join, .lookUp].filter { Enforcement.strangers.refuses($0) { isKnown } }
        }
        #expect(
            refused(isKnown: true) == [.assign] && refused(isKnown: false) == [.assign, .lookUp])
    }
}
