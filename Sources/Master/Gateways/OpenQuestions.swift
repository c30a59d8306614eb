import BucketMessages

/// The ``KeyQuestion``s for whose answers commands are waiting, which only the leader's memory has.
///
/// A command repeats its questions until it ends, so a new leader learns them by itself.
struct OpenQuestions: Sendable {
    /// How long a question stays open after it was last asked.
    static let lifetime = Duration.seconds(3)

    private var entries: [(question: KeyQuestion, asked: ContinuousClock.Instant)] = []

    /// Opens or renews questions; those beyond the limit get in when they are repeated later.
    mutating func ask(_ questions: [KeyQuestion], at now: ContinuousClock.Instant) {
        let ids = Set(questions.map(\.id))
        entries.removeAll { now - $0.asked >= Self.lifetime || ids.contains($0.question.id) }
        entries += questions.prefix(KeyQuestion.limit - entries.count).map { ($0, now) }
    }

    func all(at now: ContinuousClock.Instant) -> [KeyQuestion] {
        entries.filter { now - $0.asked < Self.lifetime }.map(\.question)
    }
}

extension KeyAnswers {
    init(_ row: Gateways.Row) {
        let state: State =
            switch row.state {
            case .up: row.report?.acceptedKeys == nil ? .unable : .answering
            case .awaited, .unresponsive: .silent
            case .stopped: .stopped
            }
        self.init(address: row.address, state: state)
        instance = row.report?.instance
        accepts = row.report?.acceptedKeys ?? [:]
        hasFailedReload = row.hasFailedReload
        hasKeyFile = row.report?.hasKeyFile ?? true
    }
}
