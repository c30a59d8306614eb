import Sockets
import Testing

@testable import Access

@Suite struct AccessPolicyTests {
    private static let all: [Permission] = [.anyone, .read, .write, .admin, .peer, .assign, .join]
    private let unknownPeer = Caller("192.0.2.7")

    private func policy(_ entries: String...) -> AccessPolicy {
        AccessPolicy(whiteList: entries.compactMap { IPNetwork($0) })
    }

    private func granted(_ policy: AccessPolicy, _ caller: Caller, isMaster: Bool = false)
        -> [Permission]
    {
        Self.all.filter { policy.grants($0, to: caller) { isMaster } }
    }

    @Test(
        arguments: [
            ("127.0.0.1", "127.0.0.1", true), ("127.0.0.1", "127.0.0.2", false),
            ("10.0.0.0/8", "10.255.1.2", true), ("10.0.0.0/8", "127.0.0.1", false),
            ("10.1.2.128/25", "10.1.2.200", true), ("10.1.2.128/25", "10.1.2.127", false),
            ("0.0.0.0/0", "192.0.2.1", true), ("0.0.0.0/0", "::1", false),
            ("fe80::/10", "fe80::1%eth0", true), ("2001:db8::/32", "2001:db9::1", false),
            ("192.168.1.7", "::ffff:192.168.1.7", true), ("::ffff:1.2.3.4", "1.2.3.4", true),
            ("10.0.0.1", "", false), ("10.0.0.1", "unknown", false),
        ] as [(String, String, Bool)])
    func aWhiteListDecidesAlone(entry: String, address: String, isAdmitted: Bool) {
        var policy = policy(entry)
        policy.isInsecure = true
        #expect(policy.admits(Caller(address, hasCertificate: true)) == isAdmitted)
    }

    @Test(arguments: [
        "nonsense", "", "1.2.3", "1.2.3.4.5", "1.2.3.256", "1.2.3.4/33", "1.2.3.4/-1", "1.2.3.4/",
        "1.2.3.4/8/8", ":::", "1::2::3", "12345::", "::/129", "1:2:3:4:5:6:7:8:9", "1.2.3.+4",
    ]) func invalidEntries(entry: String) { #expect(IPNetwork(entry) == nil) }

    @Test func withoutAWhiteListThisMachineAndCertificatesAreAdmitted() {
        var policy = policy()
        policy.ownAddress = "192.0.2.5"
        for address in ["127.0.0.9", "::1", "192.0.2.5"] { #expect(policy.admits(Caller(address))) }
        #expect(granted(policy, unknownPeer) == [.anyone, .read])
        #expect(granted(policy, Caller(unknownPeer.address, hasCertificate: true)) == Self.all)
        policy.isInsecure = true
        #expect(granted(policy, unknownPeer) == Self.all)
    }

    @Test func aRequiredTokenOpensFileWritesAndNothingElse() {
        var open = policy()
        var listed = policy("10.0.0.1")
        open.writeTokens = TokenKeys(key: "k", lifetime: 10)
        listed.writeTokens = open.writeTokens
        #expect(granted(open, unknownPeer) == [.anyone, .read, .write])
        #expect(granted(listed, unknownPeer) == [.anyone, .read])
        open.writeTokens = TokenKeys(key: "k", lifetime: 10, isRequired: false)
        #expect(granted(open, unknownPeer) == [.anyone, .read])
    }

    @Test func mastersAndThisMachineNeedNoEntry() {
        let policy = policy("10.0.0.1")
        var forwarded = unknownPeer
        forwarded.isForwarded = true
        #expect(granted(policy, forwarded) == [.anyone, .read])
        #expect(granted(policy, unknownPeer, isMaster: true) == [.anyone, .read, .peer, .join])
        #expect(
            granted(policy, forwarded, isMaster: true) == [.anyone, .read, .peer, .assign, .join])
        #expect(granted(policy, Caller("127.0.0.1")) == [.anyone, .read, .join])
    }

    @Test(arguments: [Caller.Doubt.proxy, .webPage, .foreignHost("a.example")])
    func aProxyOrBrowserDoesNotLendItsAddress(doubt: Caller.Doubt) {
        var caller = Caller("127.0.0.1", hasCertificate: true)
        caller.doubt = doubt
        func overHTTP(_ policy: AccessPolicy) -> [Permission] {
            granted(policy, caller).filter { !$0.needsEnforcement }
        }
        var plain = policy()
        var listed = policy("127.0.0.1")
        #expect(overHTTP(plain) == [.anyone, .read] && overHTTP(listed) == [.anyone, .read])
        // The white list names the machine of a browser, but not those of a proxy's clients.
        listed.writeTokens = TokenKeys(key: "k", lifetime: 10)
        #expect(listed.grants(.write, to: caller) == (doubt != .proxy))
        plain.isInsecure = true
        #expect(plain.admits(caller))
        caller.isBarred = true
        #expect(overHTTP(plain) == [.anyone, .read] && overHTTP(listed) == [.anyone, .read])
    }

    @Test func recentCallersAreBoundedAndLoggedRarely() {
        let callers = RecentCallers()
        let start = ContinuousClock.now
        let logged = (0..<1000).count { callers.record(Caller("fd00::\($0 % 500)"), now: start) }
        #expect(logged == RecentCallers.limit && callers.all(now: start).count == logged)
        #expect(callers.record(unknownPeer, now: start + RecentCallers.logInterval))
        #expect(callers.all(now: start + RecentCallers.lifetime) == [unknownPeer])
    }
}
