import BucketMessages
import Gateway
import Model

/// The questions that a key command has for the gateways, and what their answers mean.
struct KeyInquiry: Sendable {
    /// What one round of answers says.
    struct Findings: Sendable {
        /// The gateways that do what the key file says.
        var confirmed: Set<String> = []
        /// For each gateway or cluster that may still accept a revoked key, a sentence that says why.
        var failures: [String] = []
        var warnings: [String] = []
        /// For each cluster, the reason to give if no gateway has been asked.
        var unasked: [String] = []
        /// Whether a further round may find something else.
        var isOpen = false

        mutating func fail(_ text: String, isFinal: Bool) {
            if !failures.contains(text) { failures.append(text) }
            isOpen = isOpen || !isFinal
        }

        mutating func warn(_ text: String) { if !warnings.contains(text) { warnings.append(text) } }
    }

    /// The questions about the revoked keys, for a cluster that is known to be the file's.
    private let revoked: [KeyQuestion]
    /// Those for a cluster that may be unrelated, where a name or an access key alone proves nothing.
    private let revokedExactly: [KeyQuestion]
    private let added: KeyQuestion?

    /// Asks about `keys`, about all keys of the `names`, and whether a key with a mark in `added` works.
    init(revoked keys: [RevokedKey], names: [String] = [], added: [String] = []) {
        let groups = Dictionary(grouping: keys, by: \.end)
        revoked =
            groups.map { KeyQuestion(marks: $1.map(\.mark), end: $0) }
            + (names.isEmpty ? [] : [KeyQuestion(marks: names.map { KeyMark.of(name: $0) })])
        revokedExactly = groups.map { end, keys in
            KeyQuestion(marks: keys.map { $0.exactMark ?? $0.mark }, end: end)
        }
        self.added = added.isEmpty ? nil : KeyQuestion(marks: added)
    }

    /// Whether a gateway that gives no answer is a failure.
    var revokes: Bool { !revoked.isEmpty }

    func questions(isGuess: Bool) -> [KeyQuestion] {
        (isGuess ? revokedExactly : revoked) + [added].compactMap(\.self)
    }

    /// Adds what one gateway's answers mean; `usesFile` says that it reads the edited file itself.
    func judge(
        _ gateway: KeyAnswers, usesFile: Bool, isGuess: Bool, master: String,
        into findings: inout Findings
    ) {
        let name = gateway.address
        switch gateway.state {
        case .answering: break
        case .stopped:
            return findings.warn("\(name) is stopped: give it this key file before it starts")
        case .unable:
            return findings.fail(
                "\(name) runs an earlier release, which cannot say: upgrade it", isFinal: true)
        case .silent:
            let forget = PrintedCommand.weed("cluster forget \(name.shellWord)", master: master)
            return findings.fail(
                "\(name) does not report, but may be running; if it has ended, run \(forget)",
                isFinal: !revokes)
        }
        guard questions(isGuess: isGuess).allSatisfy({ gateway.accepts[$0.id] != nil }) else {
            return findings.fail("\(name) has not answered in time", isFinal: false)
        }
        let advice =
            if !gateway.hasKeyFile {
                "it has its key from AWS_ACCESS_KEY_ID, so restart it with a key file"
            } else if gateway.hasFailedReload {
                "it cannot load its key file, and its log says why"
            } else {
                "copy the key file to it, and mount the directory rather than the file into a container"
            }
        if (isGuess ? revokedExactly : revoked).contains(where: { gateway.accepts[$0.id] == true })
        {
            return findings.fail(
                "\(name) still accepts the key: \(advice)", isFinal: !gateway.hasKeyFile)
        }
        findings.confirmed.insert(name)
        guard let added, gateway.accepts[added.id] == false else { return }
        findings.warn("\(name) does not accept the key that should work now: \(advice)")
        findings.isOpen = findings.isOpen || usesFile
    }
}
