import HTTPClient
import HTTPServer
import Model
import Needles
import Sockets

/// One attempt of a ``FanOut``: applies a change locally and on the other replicas in parallel.
///
/// Confined to the event loop of the request.
final class FanOutRound<Local: Sendable> {
    /// What came of it.
    struct Outcome {
        var local: Result<Local, NeedleError>
        /// What the replicas that did it answered.
        var responses: [ClientResponse] = []
        /// Who did not do it, and why.
        var failures: [(address: String, reason: String)] = []
        /// A replica may have done it although it did not say so, or did it alone.
        var isUncertain = false
        /// It was done here, and nothing but changes of the same file that go first kept others from it.
        var givesWay = false

        /// Whether copies may differ now.
        var needsHint: Bool {
            switch local {
            case .success: !failures.isEmpty
            case .failure: isUncertain || !responses.isEmpty
            }
        }

        /// The failures in one line.
        var text: String {
            failures.map { "\($0.address): \($0.reason)" }.joined(separator: "; ")
        }
    }

    private var remaining: Int
    private var local: Result<Local, NeedleError>?
    private var responses: [ClientResponse] = []
    private var failures: [(address: String, reason: String)] = []
    private var isUncertain = false
    /// Replicas that lead a change of the same file which goes first.
    private var preceding = 0
    private let id: FileID
    private let replicator: CompatibilityReplicator
    private let backoff: ConflictBackoff
    private let completion: (Outcome) -> Void

    /// Hears each response, and from which replica.
    var observer: ((Result<ClientResponse, ClientError>, String) -> Void)?

    /// A change of a file on `peerCount` other replicas; `completion` is called on the loop.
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

    /// Does it here and tells the others at the same time; with conditions these hear of it only when they
    /// were met here.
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

    /// Sends one replica its request, again while the replica leads a change that has to give way.
    ///
    /// `problemOf` tells from an answer why the replica did not do it.
    func send(
        on loop: Loop, pause: Duration = .milliseconds(5), _ request: @escaping () -> ClientRequest,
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
                            // it has a newer change: this one is told anew, as the newest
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

    /// This server has done its part.
    ///
    /// Called on the loop.
    private func finishLocal(_ result: Result<Local, NeedleError>) {
        local = result
        finishOne()
    }

    /// Whether an answer says that nothing was changed, not that something failed half-way.
    private static func isRefusal(_ status: Int, _ reason: String) -> Bool {
        (400..<500).contains(status) || status == 503 || LegacyError.isRefusedChange(reason)
    }

    private func finishOne() {
        remaining -= 1
        guard remaining == 0, let local else { return }
        var outcome = Outcome(
            local: local, responses: responses, failures: failures, isUncertain: isUncertain)
        if case .success = local, preceding > 0 {
            outcome.givesWay = failures.allSatisfy { LegacyError.isConcurrentChange($0.reason) }
        }
        completion(outcome)
    }
}
