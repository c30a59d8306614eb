package import Model
package import ReplicaControl

/// The leader's JSON responses about moves, drains and balancing.
package enum MoveReports {
    /// The move of a replica from one server to another.
    package struct Move: Sendable, Decodable {
        package enum State: String, Decodable {
            case waiting, copying, switching, done, failed, stopped

            package var isOver: Bool { [.done, .failed, .stopped].contains(self) }
        }

        package var id: Int
        package var volume: VolumeID
        package var source: String
        package var target: String
        package var state: State
        package var bytes: UInt64
        package var copied: UInt64
        package var asked: UInt64?
        package var reason: String?
        package var error: String?
    }

    /// The move of all volumes off a server or one of its directories.
    package struct Drain: Sendable, Decodable {
        /// A volume that cannot be moved now, and why.
        package struct Obstacle: Sendable, Decodable {
            package var volume: VolumeID
            package var error: String
        }

        package var node: String
        package var directory: String
        package var state: Reported<DrainState>
        package var safeToRemove: Bool
        /// What the operator should know even if removal is safe.
        package var remark: String?
        package var volumes: Int
        package var volumesLeft: Int
        package var bytes: UInt64
        package var bytesLeft: UInt64
        package var secondsLeft: Int64?
        package var stuck: [Obstacle]?
        /// Notices for the operator, for example that replicas are leaving their data center.
        package var remarks: [String]?
        package var error: String?

        /// The server's address, followed by the directory if only that is drained.
        package var name: String { directory.isEmpty ? node : "\(node):\(directory)" }

        /// A one-line summary of the progress.
        package var progress: String {
            if safeToRemove { return "empty, safe to remove" }
            // The leader may not know what a disconnected disk has, so it cannot claim full progress.
            if volumesLeft == 0 { return error ?? "waiting for the last checks" }
            let time = secondsLeft.map { ", \(Quantity.time($0)) left" } ?? ""
            return "\(volumes - min(volumesLeft, volumes)) of \(volumes) volumes moved, "
                + "\(Quantity.size(bytesLeft)) remaining\(time)"
        }
    }

    /// How evenly volume servers are filled.
    package struct Balance: Sendable, Decodable {
        /// A server's actual and target usage for one disk type.
        package struct Server: Sendable, Decodable {
            package var node: String
            package var diskType: String
            package var bytes: UInt64
            package var wanted: UInt64
        }

        package var state: String
        /// The largest deviation from a server's target usage, as a fraction of the target.
        package var spread: Double
        package var servers: [Server]
    }

    /// The response of `/vol/balance`.
    package struct OneBalance: Sendable, Decodable { package var balance: Balance }
    /// The response of `/vol/move` and `/vol/move/stop`.
    package struct One: Sendable, Decodable { package var move: Move }
    /// The response of `/vol/moves`.
    package struct Moves: Sendable, Decodable { package var moves: [Move] }
    /// The response of `/vol/drain` and `/vol/drain/stop`.
    package struct OneDrain: Sendable, Decodable { package var drain: Drain }
    /// The response of `/vol/drains`.
    package struct Drains: Sendable, Decodable { package var drains: [Drain] }

    /// The pause between two polls of the leader.
    package static let pause = Duration.milliseconds(500)
}
