import HTTPClient
import HTTPServer
import Model
import Needles
import Sockets

/// One attempt of a ``FanOut``: applies a change locally and on the other replicas in parallel.
///
/// Confined to the event loop of the request.
final class FanOutRound<Local: Sendable> {
    /// The combined result from all replicas.
    struct Outcome {
        var local: Result<Local, NeedleError>
        /// The responses of the peers that applied the change.
        var responses: [ClientResponse] = []
        /// The peers that refused or failed.
        var failures: [(address: String, reason: String)] = []
        /// Whether a peer that failed may nevertheless have applied the change.
        var isUncertain = false
        /// Whether the change succeeded locally, and peers refused it only in favour of a
        /// concurrent change of the same file; see ``ConflictBackoff``.
        var lostConflict = false
        /// Whether every peer that refused has a higher address than this server.
        var hasPriority = false

        /// Whether the replicas may now differ.
        var needsHint: Bool {
            switch local {
            case .success: !failures.isEmpty
            case .failure: isUncertain || !responses.isEmpty
            }
        }

        var text: String {
            failures.map { "\($0.address): \($0.reason)" }.joined(separator: "; ")
        }
    }

    private var remaining: Int
    private var local: Result<Local, NeedleError>?
    private var responses: [ClientResponse] = []
    private var failures: [(address: String, reason: String)] = []
    private var isUncertain = false
    /// The number of peers whose concurrent change of the file wins over this one, by a newer
    /// version or a lower server address.
    private var preceding = 0
    private let id: FileID
    private let replicator: CompatibilityReplicator
    private let backoff: ConflictBackoff
    private let completion: (Outcome) -> Void

    /// Called with each response and the address of its replica.
    var observer: ((Result<ClientResponse, ClientError>, String) -> Void)?

    /// Creates a round for `peerCount` other replicas; `completion` is called on the event loop.
    init(
        _ id: FileID, _ replicator: CompatibilityReplicator, peerCount: Int,
        _ backoff: ConflictBackoff,
        completion: @escaping (Outcome) -> Void
    ) {
        remaining = peerCount + 1
        self.id = id
        self.replicator = replicator
        self.backoff = backoff
        self.completion = completion
    }

    /// Applies the change locally (`here`) and sends it to the peers (`others`).
    ///
    /// Both run in parallel, except that a conditional change is sent only after it succeeds
    /// locally.
    func start(
        isConditional: Bool, here: (@escaping (Result<Local, NeedleError>) -> Void) -> Void,
        others: @escaping () -> Void
    ) {
        guard isConditional else {
            here(finishLocal)
            return others()
        }
        here { result in
            if case .success = result { others() } else { self.remaining = 1 }
            self.finishLocal(result)
        }
    }

    /// Sends the change to one peer.
    ///
    /// If the peer is replicating its own change of the file, the server with the lower address has
    /// priority. If this server has priority, it resends the change after `pause`.
    ///
    /// `problemOf` returns the error in a response, or `nil` for success.
    func send(
        on loop: Loop, pause: Duration = ConflictBackoff.shortestPause,
        _ request: @escaping () -> ClientRequest,
        problem problemOf: @escaping (ClientResponse) -> String?
    ) {
        let message = request()
        replicator.peers.http.send(message, on: loop) { [self] result in
            observer?(result, message.address)
            switch result {
            case .success(let response):
                if let problem = problemOf(response) {
                    if LegacyError.isConcurrentChange(problem) {
                        if let newest = ChangeVersions.newest(in: response) {
                            // The peer has a newer version, which the next attempt must exceed.
                            replicator.hintLog.learn(id, newest)
                            preceding += 1
                        } else if message.address < replicator.address.url {
                            preceding += 1
                        } else if preceding == 0, ContinuousClock.now < backoff.until {
                            let next = min(pause * 2, ConflictBackoff.longestPause / 2)
                            loop.after(pause) {
                                self.send(on: loop, pause: next, request, problem: problemOf)
                            }
                            return
                        }
                    }
                    failures.append((message.address, problem))
                    if !Self.isRefusal(response.status, problem) { isUncertain = true }
                } else {
                    responses.append(response)
                }
            case .failure(let error):
                failures.append((message.address, error.description))
                if !error.isBeforeSending { isUncertain = true }
            }
            finishOne()
        }
    }

    /// Records the local result; called on the event loop.
    private func finishLocal(_ result: Result<Local, NeedleError>) {
        local = result
        finishOne()
    }

    /// Returns whether an error response guarantees that the replica is unchanged.
    private static func isRefusal(_ status: Int, _ reason: String) -> Bool {
        (400..<500).contains(status) || status == 503 || LegacyError.isRefusedChange(reason)
    }

    private func finishOne() {
        remaining -= 1
        guard remaining == 0, let local else { return }
        var outcome = Outcome(
            local: local, responses: responses, failures: failures, isUncertain: isUncertain)
        if case .success = local, preceding > 0 {
            outcome.lostConflict = failures.allSatisfy { LegacyError.isConcurrentChange($0.reason) }
            outcome.hasPriority = failures.allSatisfy { $0.address > replicator.address.url }
        }
        completion(outcome)
    }
}
