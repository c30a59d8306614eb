internal import Flags
internal import Model
internal import ReplicaControl

/// What the leading master says of volumes that move, by the names it gives.
enum MoveReports {
    /// A volume on its way from one server to another.
    struct Move: Sendable, Decodable {
        /// How far it is.
        enum State: String, Decodable {
            case waiting, copying, switching, done, failed, stopped

            var isOver: Bool { [.done, .failed, .stopped].contains(self) }
        }

        var id: Int
        var volume: VolumeID
        var source: String
        var target: String
        var state: State
        var bytes: UInt64
        var copied: UInt64
        var asked: UInt64?
        var error: String?
    }

    /// A server, or one of its directories, from which everything moves.
    struct Drain: Sendable, Decodable {
        /// A volume that cannot be moved now, and why.
        struct Obstacle: Sendable, Decodable {
            var volume: VolumeID
            var error: String
        }

        var node: String
        var directory: String
        var state: Reported<DrainState>
        var safeToRemove: Bool
        var volumes: Int
        var volumesLeft: Int
        var bytes: UInt64
        var bytesLeft: UInt64
        var secondsLeft: Int64?
        var stuck: [Obstacle]?
        /// What an operator should know, such as that replicas leave their data center.
        var remarks: [String]?
        var error: String?

        /// The server, and the directory if it is one alone.
        var name: String { directory.isEmpty ? node : "\(node):\(directory)" }

        /// How far it is, in a line.
        var progress: String {
            if safeToRemove { return "empty, safe to remove" }
            let time = secondsLeft.map { ", \(Quantity.time($0)) left" } ?? ""
            return "\(volumes - min(volumesLeft, volumes)) of \(volumes) volumes moved, "
                + "\(Quantity.size(bytesLeft)) remaining\(time)"
        }
    }

    /// How evenly volume servers are filled.
    struct Balance: Sendable, Decodable {
        /// What a server has on disks of one type, and what it would have if all were even.
        struct Server: Sendable, Decodable {
            var node: String
            var diskType: String
            var bytes: UInt64
            var wanted: UInt64
        }

        var state: String
        /// The largest difference, as a share of what a server should have.
        var spread: Double
        var servers: [Server]
    }

    /// The answer to what asks for the balance.
    struct OneBalance: Sendable, Decodable { var balance: Balance }
    /// The answer to what begins or stops a move.
    struct One: Sendable, Decodable { var move: Move }
    /// Moves that were asked for.
    struct Moves: Sendable, Decodable { var moves: [Move] }
    /// The answer to what begins or stops a drain.
    struct OneDrain: Sendable, Decodable { var drain: Drain }
    /// Drains that hold.
    struct Drains: Sendable, Decodable { var drains: [Drain] }

    /// The flag that says how long nothing may move.
    static func patience(_ flags: FlagReader) -> Int {
        flags.value(
            "patience", default: 60,
            "Timeout in seconds: fail if nothing can be moved for this long.")
    }

    /// The pause between two looks.
    static let pause = Duration.milliseconds(500)
}

extension ClusterClient {
    /// How long an election and the new leader's wait for heartbeats may take.
    private static let leaderTime = Duration.seconds(45)

    /// Asks the leader by way of any master, and again while there is none.
    ///
    /// A command that `isFollowing` work which it began also waits for masters to restart.
    func send(
        _ method: String, _ path: String, _ parameters: [(String, String)],
        isFollowing: Bool = false
    ) async throws(CommandFailure) -> (answer: Answer, master: String) {
        let query = parameters.map { "\($0)=\($1.queryEscaped)" }.joined(separator: "&")
        let end = ContinuousClock.now + ClusterClient.leaderTime
        while true {
            let isLast = ContinuousClock.now > end
            do throws(ClusterError) {
                let (answer, master) = try await askMaster(
                    path, query.isEmpty ? path : "\(path)?\(query)", method: method)
                if isLast || ![502, 503].contains(answer.status) { return (answer, master) }
            } catch {
                guard isFollowing, !isLast, error.isWorthAnotherTry else {
                    throw CommandFailure("\(error)")
                }
            }
            try? await Task.sleep(for: ClusterClient.pause)
        }
    }

    /// The same, with the answer decoded.
    func ask<Found: Decodable & Sendable>(
        _ type: Found.Type, _ method: String, _ path: String, _ parameters: [(String, String)] = [],
        isFollowing: Bool = false
    ) async throws(CommandFailure) -> Found {
        let (answer, master) = try await send(method, path, parameters, isFollowing: isFollowing)
        guard answer.status != 404 else {
            throw CommandFailure(
                "\(master) does not support moves: it runs another version, or SeaweedFS, whose "
                    + "shell has volume.move and volumeServer.evacuate")
        }
        guard (200..<300).contains(answer.status) else {
            throw CommandFailure("\(master): \(answer.complaint)")
        }
        guard let found = answer.decoded(type) else {
            throw CommandFailure("\(master): unexpected JSON in the response to \(path)")
        }
        return found
    }
}
