import Access
import Bytes
import ClusterClient
import CommandSupport
import FoundationEssentials
import HTTPServer
import Locks
import Log
import Platform
import RaftNode
import Sockets

/// Waits for disks that are mounted late, as after a check, a spin-up or an unlocking.
struct DiskWait: Sendable {
    /// How long a start waits; a service manager then starts the process again.
    static let limit = Duration.seconds(120)
    private static let pause = Duration.seconds(1)
    /// How long a directory is left alone after a restart has failed to take it up.
    private static let restTime = Duration.seconds(300)

    let process: ProcessSettings
    let context: ServerProcess.Context

    /// Returns once `obstacle` is `nil`, and throws a temporary failure after ``limit``.
    ///
    /// Meanwhile `masterPort` tells `weed status` the reason, since no master is there to do so.
    func until(masterPort: Int = 0, _ obstacle: () async throws(CommandFailure) -> String?)
        async throws(CommandFailure)
    {
        guard let first = try await obstacle() else { return }
        let notice = Notice(access: process.access.control)
        let server = await serve(notice, on: masterPort)
        let outcome: Result<String?, CommandFailure>
        do throws(CommandFailure) {
            outcome = .success(
                try await Self.poll(after: first, for: Self.limit, obstacle) { reason, line in
                    notice.reason.withLock { $0 = reason }
                    context.logger.warning("\(line)")
                    ServiceManager.status("waiting for \(reason)")
                })
        } catch {
            outcome = .failure(error)
        }
        await server?.shutdown(grace: .zero)
        ServiceManager.status("")
        if let reason = try outcome.get() {
            throw CommandFailure("waited \(Self.limit.components.seconds) s for \(reason)")
        }
    }

    /// Looks for an obstacle each second, and returns the one that is left after `limit`, if any.
    ///
    /// `announce` gets each new obstacle, and a line about it for the log.
    static func poll(
        after first: String, for limit: Duration,
        _ obstacle: () async throws(CommandFailure) -> String?, announce: (String, String) -> Void
    ) async throws(CommandFailure) -> String? {
        let deadline = ContinuousClock.now + limit
        var latest: String? = first
        var announced: String?
        while let reason = latest, ContinuousClock.now < deadline {
            if exchange(&announced, with: reason) != reason {
                announce(reason, "waiting up to \(limit.components.seconds) s for \(reason)")
            }
            try? await Task.sleep(for: pause)
            latest = try await obstacle()
        }
        return latest
    }

    /// Restarts the process's services once one of the `unused` directories can be taken up.
    ///
    /// A store's directories are fixed while it is open. The caller cancels the returned task.
    func watch(_ unused: [String], of directories: ServerDirectories) -> Task<Void, Never>? {
        guard !unused.isEmpty else { return nil }
        return Task {
            let looker = WorkerPool(name: "late-disks", upTo: 1)
            let rested = ContinuousClock.now + Self.restTime
            while (try? await Task.sleep(for: Self.pause)) != nil {
                let due = unused.filter { !context.arrivals.contains($0) || .now > rested }
                let arrived = try? await looker.run {
                    let absences = directories.absences()
                    return due.filter { directories.canTakeUp($0, absences: absences) }
                }
                guard let arrived, !arrived.isEmpty, !Task.isCancelled else { continue }
                context.logger.notice(
                    "\(arrived.joined(separator: ", ")) can be used now: restarting to take it up")
                return context.takeUp(arrived)
            }
        }
    }

    private func serve(_ notice: Notice, on port: Int) async -> HTTPServer? {
        guard port != 0 else { return nil }
        // The other masters must take this one for stopped, and not for some other program.
        let raft = Takeover(
            magic: RaftPreface.magic, tls: (.masterRaft, RaftPreface.tlsRefusal)
        ) { connection, _ in connection.close() }
        // If the port cannot be had, the master's own start says why.
        return try? await HTTPServer.start(
            host: process.bind, port: port, loops: context.loops, logger: context.logger,
            takeover: raft, tls: .masterHTTP, proxies: process.proxies, handler: notice)
    }

    /// Answers every request with 503, as a master without a leader does.
    private final class Notice: RequestHandler, Sendable {
        let reason = Mutex("")
        private let access: AccessControl

        init(access: AccessControl) { self.access = access }

        func handle(_ request: HTTPRequest, _ exchange: Exchange) {
            let caller = Caller(request, exchange, .reading, access.hostNames)
            let what = access.policy.admits(caller) ? reason.withLock { $0 } : "a disk"
            let data = try? JSONEncoder().encode(["error": "the server is waiting for \(what)"])
            let body = ByteBuffer(string: String(decoding: data ?? Data(), as: UTF8.self))
            exchange.respond(503, body: .bytes(body)) { $0.add("Content-Type", "application/json") }
        }
    }
}
