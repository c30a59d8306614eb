package import Model
package import ReplicaControl

/// What the leading master says of volumes that move, by the names it gives.
package enum MoveReports {
    /// A volume on its way from one server to another.
    package struct Move: Sendable, Decodable {
        /// How far it is.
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
        package var error: String?
    }

    /// A server, or one of its directories, from which everything moves.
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
        package var volumes: Int
        package var volumesLeft: Int
        package var bytes: UInt64
        package var bytesLeft: UInt64
        package var secondsLeft: Int64?
        package var stuck: [Obstacle]?
        /// What an operator should know, such as that replicas leave their data center.
        package var remarks: [String]?
        package var error: String?

        /// The server, and the directory if it is one alone.
        package var name: String { directory.isEmpty ? node : "\(node):\(directory)" }

        /// How far it is, in a line.
        package var progress: String {
            if safeToRemove { return "empty, safe to remove" }
            let time = secondsLeft.map { ", \(Quantity.time($0)) left" } ?? ""
            return "\(volumes - min(volumesLeft, volumes)) of \(volumes) volumes moved, "
                + "\(Quantity.size(bytesLeft)) remaining\(time)"
        }
    }

    /// How evenly volume servers are filled.
    package struct Balance: Sendable, Decodable {
        /// What a server has on disks of one type, and what it would have if all were even.
        package struct Server: Sendable, Decodable {
            package var node: String
            package var diskType: String
            package var bytes: UInt64
            package var wanted: UInt64
        }

        package var state: String
        /// The largest difference, as a share of what a server should have.
        package var spread: Double
        package var servers: [Server]
    }

    /// The answer to what asks for the balance.
    package struct OneBalance: Sendable, Decodable { package var balance: Balance }
    /// The answer to what begins or stops a move.
    package struct One: Sendable, Decodable { package var move: Move }
    /// Moves that were asked for.
    package struct Moves: Sendable, Decodable { package var moves: [Move] }
    /// The answer to what begins or stops a drain.
    package struct OneDrain: Sendable, Decodable { package var drain: Drain }
    /// Drains that hold.
    package struct Drains: Sendable, Decodable { package var drains: [Drain] }

    /// The pause between two looks.
    package static let pause = Duration.milliseconds(500)
}
