package import ReplicaControl

/// Whether the gets and puts of clients work now, with which status begins.
package struct ClientService: Sendable, Codable {
    /// How the requests of one kind end.
    package enum State: String, Sendable {
        case work
        /// The leader cannot tell, or the last request has failed for no lasting reason.
        case unknown
        case someFail, fail
        /// The site is not meant to serve them, as a mirror's standby takes no puts.
        case refused
    }

    /// The state of one kind of request, with its evidence.
    package struct Verdict: Sendable, Codable {
        package let state: Reported<State>
        /// Why the state is not `work`, one line each.
        package var reasons: [String]
        /// The time since the last success that a gateway has reported.
        package var secondsSinceSuccess: Int64?

        package init(_ state: State, reasons: [String] = []) {
            self.state = Reported(state)
            self.reasons = reasons
        }

        package var isFailing: Bool { state == .fail || state == .someFail }

        fileprivate func sentence(_ subject: String) -> String {
            let capitalized = subject.prefix(1).uppercased() + subject.dropFirst()
            return switch state.name {
            case .work: "\(capitalized) work"
            case .someFail: "Some \(subject) fail"
            case .fail: "\(capitalized) fail"
            case .refused: "\(capitalized) are refused"
            case .unknown, nil: "\(capitalized) may fail"
            }
        }
    }

    package var gets, puts: Verdict

    package init(gets: Verdict, puts: Verdict) {
        self.gets = gets
        self.puts = puts
    }

    /// The verdicts without the last full stop, as in `Gets work. Some puts fail`.
    package var headline: String {
        gets.state.description == puts.state.description
            ? gets.sentence("gets and puts") : "\(gets.sentence("gets")). \(puts.sentence("puts"))"
    }

    /// The reasons, each after the requests that it concerns.
    package var reasons: [String] {
        gets.reasons.map { "\(puts.reasons.contains($0) ? "gets and puts" : "gets"): \($0)" }
            + puts.reasons.filter { !gets.reasons.contains($0) }.map { "puts: \($0)" }
    }
}
