package import BucketMessages
import Buckets
import Locks
package import Sockets

/// The volume server in a gateway's own process, which is called without the network.
///
/// A call that is stuck in a disk cannot be cancelled. So each call runs in a task of its own, and one
/// timer ends the waits that have lasted too long, as the HTTP client does for other servers.
package final class Neighbor: Sendable {
    package typealias Perform =
        @Sendable (HostRequest, Loop) async throws(BucketError) -> HostReply

    private struct Call {
        let began: ContinuousClock.Instant
        let limit: Duration
        let caller: CheckedContinuation<Result<HostReply, BucketError>, Never>
    }

    private struct State {
        var calls: [UInt64: Call] = [:]
        var lastID: UInt64 = 0
        var isSweeping = false
    }

    /// How long a call may take that no other server could serve sooner.
    ///
    /// The time includes sending a chunk to the other members, perhaps over a crowded link.
    private static let longestWait = Duration.seconds(60)
    private static let sweepInterval = Duration.milliseconds(250)

    let url: String
    let answerAtOnce: @Sendable (HostRequest) -> HostReply?
    private let perform: Perform
    private let reasonToGiveUp: @Sendable (_ wait: Duration) -> String?
    private let state = Mutex(State())

    /// Creates the link; `reasonToGiveUp` lets the server end a call before its time is over.
    package init(
        url: String, perform: @escaping Perform,
        answerAtOnce: @escaping @Sendable (HostRequest) -> HostReply?,
        reasonToGiveUp: @escaping @Sendable (_ wait: Duration) -> String?
    ) {
        self.url = url
        self.perform = perform
        self.answerAtOnce = answerAtOnce
        self.reasonToGiveUp = reasonToGiveUp
    }

    /// Has the server perform a request, and fails as ``BucketError/Kind/unknown`` if that takes too long.
    ///
    /// `timeout` applies to the read of a record or chunk whose volume `hasOthers`.
    func send(_ request: HostRequest, on loop: Loop, timeout: Duration, hasOthers: Bool)
        async throws(BucketError) -> HostReply
    {
        if let reply = answerAtOnce(request) { return reply }
        let limit = hasOthers && request.operation.isPlainRead ? timeout : Self.longestWait
        return try await withCheckedContinuation { caller in
            let id = begin(Call(began: .now, limit: limit, caller: caller), on: loop)
            loop.spawn { [self] in
                let result: Result<HostReply, BucketError>
                do throws(BucketError) {
                    result = .success(try await perform(request, loop))
                } catch {
                    result = .failure(error)
                }
                end(id, with: result)
            }
        }.get()
    }

    private func begin(_ call: Call, on loop: Loop) -> UInt64 {
        let (id, wasSweeping) = state.withLock { state in
            state.lastID += 1
            state.calls[state.lastID] = call
            return (state.lastID, exchange(&state.isSweeping, with: true))
        }
        if !wasSweeping { loop.execute { self.sweep(on: loop) } }
        return id
    }

    /// Resumes the caller, unless the other of the server and the sweep has come first.
    private func end(_ id: UInt64, with result: Result<HostReply, BucketError>) {
        state.withLock { $0.calls.removeValue(forKey: id) }?.caller.resume(returning: result)
    }

    /// Ends the overdue calls after a pause, and goes on while there are calls.
    private func sweep(on loop: Loop) {
        loop.after(Self.sweepInterval) { [self] in
            let calls = state.withLock { state in
                state.isSweeping = !state.calls.isEmpty
                return Array(state.calls)
            }
            for (id, call) in calls {
                let wait = loop.now - call.began
                let reason =
                    wait < call.limit
                    ? reasonToGiveUp(wait) : "timed out after \(call.limit.components.seconds) s"
                if let reason {
                    end(id, with: .failure(BucketError(.unknown, "\(url): \(reason)")))
                }
            }
            if !calls.isEmpty { sweep(on: loop) }
        }
    }
}
