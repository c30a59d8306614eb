/// What a gateway tells the leader about itself every few seconds, as a volume server's heartbeat does.
package struct GatewayReport: Sendable, Codable {
    /// The most findings, and the most failing volume servers, in one report.
    package static let listLimit = 8

    /// A random number that tells the process from others with the same address.
    package var instance: UInt64 = 0
    package var uptimeSeconds = 0.0
    package var version = ""
    /// Whether this is the last report, because the gateway was told to stop.
    package var isStopping = false

    /// A digest of the keys and their rights, which the leader compares and never shows.
    package var keyDigest: UInt32 = 0
    /// The first of the key file's findings that status shows, the worst first.
    package var findings: [KeyFinding] = []
    /// Whether it accepts a key of each ``KeyQuestion`` in the last reply; `nil` if it cannot answer.
    package var acceptedKeys: [String: Bool]?
    /// Whether its keys come from a file, and not from the environment.
    package var hasKeyFile: Bool?
    /// The hash of the key with which the gateway signs its tokens, or 0 without one.
    package var tokenKeyHash: UInt32 = 0
    package var hasFailedSecurityReload = false
    package var hasExpiringCertificate = false
    /// The Unix second at which the first of its certificates expires.
    package var certificateExpires: Int64?
    /// The mode of its connections within the cluster, unless TLS is off there.
    package var tlsMode: String?

    /// The seconds by which its clock is ahead of the leader's; 0 if they agree.
    package var clockLead: Int64 = 0
    /// The volume servers to which a request has failed since the last report.
    package var suspects: [String] = []
    /// Why the gateway cannot use each of the earlier suspects that the leader has called up.
    package var failures: [String: String] = [:]

    /// The requests since the start, those with a status of 500 or more, and a sample of their latency.
    package var requests: UInt64 = 0
    package var errors: UInt64 = 0
    package var latencies: [UInt64] = []

    /// How its clients' gets and puts have ended lately; a gateway of release 0.7 does not say.
    package var gets, puts: Outcomes?

    package init() {}

    /// The recent outcomes of one kind of request.
    package struct Outcomes: Sendable, Codable {
        package var secondsSinceSuccess: Double?
        /// The failures that later successes have not disproved, the latest first.
        package var failures: [Failures]
        /// The wait of the oldest overdue request, unless one that began later has succeeded.
        package var secondsWaiting: Double?

        package init(secondsSinceSuccess: Double?, failures: [Failures]) {
            self.secondsSinceSuccess = secondsSinceSuccess
            self.failures = failures
        }
    }

    /// A series of requests for one bucket that have failed by the cluster's fault.
    package struct Failures: Sendable, Codable {
        package var bucket: String
        package var count: Int
        /// The HTTP status of the last one.
        package var status: Int
        package var secondsSinceLast: Double

        package init(bucket: String, count: Int, status: Int, secondsSinceLast: Double) {
            self.bucket = bucket
            self.count = count
            self.status = status
            self.secondsSinceLast = secondsSinceLast
        }
    }

    /// The leader's response.
    package struct Reply: Sendable, Codable {
        /// The leader's clock in Unix seconds.
        package var time: Int64
        /// Those of the report's suspects that are up, so that a failure is the gateway's own problem.
        package var upServers: [String] = []
        /// Whether the gateway fails with most machines, while another gateway can use all.
        package var isIsolated: Bool?
        /// The address of the cluster's Pushgateway, if it has one.
        package var metricsAddress: String?
        package var metricsIntervalSeconds: Int?
        /// The questions for whose answers commands are waiting.
        package var keyQuestions: [KeyQuestion]?

        package init(time: Int64) { self.time = time }
    }
}

/// Something in a key file that the operator should know; the text quotes names, and never a key.
package struct KeyFinding: Sendable, Codable, Equatable {
    package enum Kind: String, Sendable, Codable {
        /// A key does not work, because the gateway cannot obey what limits it. This is a problem.
        case switchedOff
        /// A part of the file grants less than it seems to. Status has a note of it.
        case ineffective
        /// A field or action has no meaning here. Only the log names it.
        case ignored
        /// The gateway obeys something that SeaweedFS would not, or says why a key is off.
        case obeyed
    }

    package let kind: Kind
    package let text: String

    package init(_ kind: Kind, _ text: String) {
        self.kind = kind
        self.text = text
    }
}
