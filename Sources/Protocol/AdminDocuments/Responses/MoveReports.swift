package import Model
package import ReplicaControl

/// The leader's JSON responses about moves, drains and balancing.
package enum MoveReports {
    /// The move of a replica from one server to another.
    package struct Move: Sendable, Codable {
        package enum State: String, Sendable, Codable {
            case waiting, copying, switching, done, failed, stopped

            package var isOver: Bool { [.done, .failed, .stopped].contains(self) }
        }

        package var id: Int
        package var volume: VolumeID
        package var collection: String?
        package var source, target: String
        /// `asked`, `drain` or `balance`.
        package var reason: String?
        package var state: State
        package var bytes, copied: UInt64
        /// When the move was requested, began and ended, in Unix seconds.
        package var asked, begun, ended: UInt64?
        package var error, remark: String?

        package init(
            id: Int, volume: VolumeID, source: String, target: String, state: State, bytes: UInt64,
            copied: UInt64
        ) {
            self.id = id
            self.volume = volume
            self.source = source
            self.target = target
            self.state = state
            self.bytes = bytes
            self.copied = copied
        }
    }

    /// The move of all volumes off a server or one of its directories.
    package struct Drain: Sendable, Codable {
        /// A volume that cannot be moved now, and why.
        package struct StuckVolume: Sendable, Codable {
            package var volume: VolumeID
            package var error: String

            package init(volume: VolumeID, error: String) {
                self.volume = volume
                self.error = error
            }
        }

        package var node: String
        package var directory: String
        package var state: Reported<DrainState>
        package var safeToRemove: Bool
        /// What the operator should know even if removal is safe.
        package var remark: String?
        package var volumes, volumesLeft: Int
        package var bytes, bytesLeft: UInt64
        /// When this leader first saw the drain, in Unix seconds.
        package var since: UInt64?
        package var bytesPerSecond: UInt64?
        package var secondsLeft: UInt64?
        package var stuck: [StuckVolume]?
        package var error: String?
        /// Notices for the operator, for example that replicas are leaving their data center.
        package var remarks: [String]?

        package init(
            node: String, directory: String, state: DrainState, safeToRemove: Bool, volumes: Int,
            volumesLeft: Int, bytes: UInt64, bytesLeft: UInt64
        ) {
            self.node = node
            self.directory = directory
            self.state = Reported(state)
            self.safeToRemove = safeToRemove
            self.volumes = volumes
            self.volumesLeft = volumesLeft
            self.bytes = bytes
            self.bytesLeft = bytesLeft
        }

        /// The server's address, followed by the directory if only that is drained.
        package var name: String { directory.isEmpty ? node : "\(node):\(directory)" }

        /// A one-line summary of the progress.
        package var progress: String {
            if safeToRemove { return "empty, safe to remove" }
            // The leader may not know what a disconnected disk has, so it cannot claim full progress.
            if volumesLeft == 0 { return error ?? "waiting for the last checks" }
            let time = secondsLeft.map { ", \(Quantity.time(Int64(clamping: $0))) left" } ?? ""
            return "\(volumes - min(volumesLeft, volumes)) of \(volumes) volumes moved, "
                + "\(Quantity.size(bytesLeft)) remaining\(time)"
        }
    }

    /// How evenly volume servers are filled.
    package struct Balance: Sendable, Codable {
        /// A server's actual and target usage for one disk type.
        package struct Server: Sendable, Codable {
            package var node: String
            package var diskType: String
            package var bytes, wanted: UInt64

            package init(node: String, diskType: String, bytes: UInt64, wanted: UInt64) {
                self.node = node
                self.diskType = diskType
                self.bytes = bytes
                self.wanted = wanted
            }
        }

        /// `running`, `idle`, or `off` if automatic balancing is disabled.
        package var state: String
        /// The largest deviation from a server's target usage, as a fraction of the target.
        package var spread: Double
        package var servers: [Server]

        package init(state: String, spread: Double, servers: [Server]) {
            self.state = state
            self.spread = spread
            self.servers = servers
        }
    }

    /// The response of `/vol/balance`.
    package struct OneBalance: Sendable, Codable {
        package var balance: Balance

        package init(balance: Balance) { self.balance = balance }
    }

    /// The response of `/vol/move` and `/vol/move/stop`.
    package struct One: Sendable, Codable {
        package var move: Move

        package init(move: Move) { self.move = move }
    }

    /// The response of `/vol/moves`.
    package struct Moves: Sendable, Codable {
        package var moves: [Move]

        package init(moves: [Move]) { self.moves = moves }
    }

    /// The response of `/vol/drain` and `/vol/drain/stop`.
    package struct OneDrain: Sendable, Codable {
        package var drain: Drain

        package init(drain: Drain) { self.drain = drain }
    }

    /// The response of `/vol/drains`.
    package struct Drains: Sendable, Codable {
        package var drains: [Drain]

        package init(drains: [Drain]) { self.drains = drains }
    }

    /// The pause between two polls of the leader.
    package static let pause = Duration.milliseconds(500)
}
