import Access
import Sockets
import Testing

@testable import Master

@Suite struct CallDecisionTests {
    /// Returns a letter each for a cluster that enforces, that does not, and that is not known yet.
    ///
    /// `+` is granted, `R` refused, `U` refused and reported, `u` served and reported, and `?`
    /// undecided.
    private func cell(_ permission: Permission, _ caller: Caller, isMaster: Bool) -> String {
        let policy = AccessPolicy(whiteList: ["198.51.100.0/24"].compactMap { IPNetwork($0) })
        return [true, false, nil].map { (isEnforced: Bool?) -> String in
            let decision = CallDecision(
                permission, for: caller, under: policy, isMaster: { isMaster },
                isEnforced: { isEnforced })
            let letter =
                switch decision {
                case .granted: "+"
                case .refused: "R"
                case .unlisted(let isRefused): isRefused ? "U" : "u"
                case .undecided: "?"
                }
            #expect(decision.isServed == ["+", "u"].contains(letter))
            return letter
        }.joined()
    }

    /// The columns are a listed caller, an unlisted one, this machine, a master, a master that
    /// forwards a call, and an unlisted caller that claims to.
    @Test(arguments: [
        (Permission.anyone, "+++ +++ +++ +++ +++ +++"),
        (Permission.admin, "+++ RRR RRR RRR RRR RRR"),
        (Permission.peer, "+++ RRR RRR +++ +++ RRR"),
        (Permission.assign, "+++ Uu? Uu? Uu? +++ Uu?"),
        (Permission.join, "+++ Uu? +++ +++ +++ Uu?"),
        (Permission.lookUp, "+++ Uu? +++ +++ +++ Uu?"),
    ])
    func callsUnderAWhiteList(_ permission: Permission, _ expected: String) {
        let unlisted = Caller("203.0.113.7")
        var forwarding = unlisted
        forwarding.isForwarded = true
        let cells = [
            cell(permission, Caller("198.51.100.7"), isMaster: false),
            cell(permission, unlisted, isMaster: false),
            cell(permission, Caller("127.0.0.1"), isMaster: false),
            cell(permission, unlisted, isMaster: true),
            cell(permission, forwarding, isMaster: true),
            cell(permission, forwarding, isMaster: false),
        ]
        #expect(cells.joined(separator: " ") == expected)
    }
}
