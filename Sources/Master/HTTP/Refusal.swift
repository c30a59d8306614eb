package import Cluster
package import ReplicaControl

/// The HTTP error with which an operator's request is rejected.
package struct Refusal: Error {
    package let status: Int
    package let text: String
    /// The machine-readable cause.
    package internal(set) var cause: CauseName?

    package init(_ status: Int, _ text: String, cause: CauseName? = nil) {
        self.status = status
        self.text = text
        self.cause = cause
    }

    /// Converts a scheduler error.
    ///
    /// The status is never 404, which clients take to mean that the master lacks these routes.
    package init(_ obstacle: Obstacle) {
        switch obstacle.kind {
        case .invalid:
            status = 400
            cause = .invalid
        case .refused:
            status = 406
            cause = .refused
        case .notFound:
            status = 406
            cause = .notFound
        case .busy:
            status = 503
            cause = .busy
        case .overloaded:
            status = 503
            cause = .overloaded
        }
        text = obstacle.description
    }

    package static let lostLeadership = Refusal(503, "this master lost leadership: try again")

    package func reply(pretty: Bool) -> Reply {
        var reply = Reply.json(status, pretty: pretty) {
            $0.object {
                $0.field("error", text)
                if let cause { $0.field("cause", cause.rawValue) }
            }
        }
        if status == 503 { reply.retryAfter = 1 }
        return reply
    }
}
