/// Asks the gateways, through the leader, whether they accept any of some keys.
///
/// The leader passes it on in its replies to their reports, and their next reports have the answers.
package struct KeyQuestion: Sendable, Codable, Equatable {
    /// The most questions that a leader holds at once.
    package static let limit = 64

    /// A random text, so that no answer is older than the question.
    package let id: String
    /// Digests that stand for the keys, so that neither a key nor its secret is sent.
    package let marks: [String]
    /// A key that ends by this Unix second counts as refused.
    package let end: Int64

    package init(marks: [String], end: Int64 = 0) {
        id = String(UInt64.random(in: .min ... .max), radix: 36)
        self.marks = marks
        self.end = end
    }
}

/// What the leader knows about one gateway's answers to ``KeyQuestion``s.
package struct KeyAnswers: Sendable, Codable {
    package enum State: String, Sendable, Codable {
        /// The gateway reports, and answers questions.
        case answering
        /// The gateway reports, but its release knows no questions.
        case unable
        /// The gateway does not report, although it may be running.
        case silent
        case stopped
    }

    package let address: String
    package let state: State
    /// The ``GatewayReport/instance`` of a gateway that reports.
    package var instance: UInt64?
    /// Whether it accepts a key of each question that it has answered, by the question's id.
    package var accepts: [String: Bool] = [:]
    package var hasFailedReload = false
    package var hasKeyFile = true

    package init(address: String, state: State) {
        self.address = address
        self.state = state
    }
}
