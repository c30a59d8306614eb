import ReplicaControl
import Testing

@Suite struct LeaseTermsTests {
    @Test func aRenewalExtendsAVolumeUntilItIsRevoked() {
        var terms = LeaseTerms<String>()
        let first = terms.confirm("a", in: 1, now: .seconds(1)) { 7 }
        let renewed = terms.confirm("a", in: 2, now: .seconds(5)) { 8 }
        #expect([first.term, renewed.term] == [7, 7])
        let kept = terms.revoke(in: 1, except: ["a"])
        let end = terms.revoke(in: 1, except: [])
        #expect([kept, end] == [.zero, .seconds(5) + LeaseRequest.promiseTime])

        let later = terms.confirm("a", in: 2, now: .seconds(6)) { 9 }
        #expect(later.term == 9)
        // A repeated activation waits for the old lease, and not for the other volume's.
        let repeated = terms.revoke(in: 1, except: [])
        #expect(repeated == end)
    }

    @Test func aHolderThatIsForgottenGetsAnotherTerm() {
        var terms = LeaseTerms<String>()
        _ = terms.confirm("a", in: 1, now: .seconds(1)) { 7 }
        let later = terms.confirm("a", in: 2, now: .seconds(600)) { 8 }
        let end = terms.revoke(in: 1, except: [])
        #expect(later.term == 8 && end == .zero)
    }
}
