import BucketMessages
import Gateway
import Testing

@testable import Program

/// What a key command makes of a gateway's answers.
@Suite struct KeyInquiryTests {
    private func file(_ name: String, _ accessKey: String, _ secret: String) -> String {
        """
        {"identities": [{"name": "\(name)", "actions": ["Admin"],
          "credentials": [{"accessKey": "\(accessKey)", "secretKey": "\(secret)"}]}]}
        """
    }

    @Test(arguments: [
        (["shop", "KEY", "secret"], true, true), (["other", "KEY", "secret"], true, true),
        (["other", "KEY", "other"], true, false), (["shop", "OTHER", "other"], true, false),
        (["other", "OTHER", "secret"], false, false),
    ])
    func onlyTheSameKeyCountsInAClusterThatMayBeUnrelated(
        theirs: [String], failsIfKnown: Bool, failsIfGuessed: Bool
    ) throws {
        let own = try KeyFileEditor(Array(file("shop", "KEY", "secret").utf8))
        let inquiry = KeyInquiry(revoked: own.keys.map(RevokedKey.init), names: ["shop"])
        let ring = try KeyRing(json: file(theirs[0], theirs[1], theirs[2])) { _ in nil }
        for (isGuess, fails) in [(false, failsIfKnown), (true, failsIfGuessed)] {
            var gateway = KeyAnswers(address: "g:1", state: .answering)
            for question in inquiry.questions(isGuess: isGuess) {
                gateway.accepts[question.id] = ring.accepts(question, at: 1)
            }
            var findings = KeyInquiry.Findings()
            inquiry.judge(
                gateway, usesFile: false, isGuess: isGuess, master: "m:1", into: &findings)
            #expect(findings.failures.isEmpty != fails && findings.confirmed.isEmpty == fails)
        }
    }

    @Test(arguments: [KeyAnswers.State.answering, .unable, .silent, .stopped])
    func onlyAStoppedGatewayNeedNotAnswer(state: KeyAnswers.State) {
        var findings = KeyInquiry.Findings()
        KeyInquiry(revoked: [RevokedKey(name: "shop", accessKey: "KEY")]).judge(
            KeyAnswers(address: "g:1", state: state), usesFile: false, isGuess: false,
            master: "m:1", into: &findings)
        let lines = state == .stopped ? findings.warnings : findings.failures
        #expect(lines.count == 1 && lines[0].hasPrefix("g:1 ") && findings.confirmed.isEmpty)
    }
}
