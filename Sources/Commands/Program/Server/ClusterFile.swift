import ClusterClient
import CommandSupport
import FoundationEssentials
import Glibc
import Log
import Model
import PeerCalls
import Platform
import ReplicaControl
import MasterClient

/// Persists the cluster's id, its masters and its role in a mirror in each data directory of a volume server.
struct ClusterFile: Sendable {
    static let name = "cluster.json"
    /// The maximum file size in bytes.
    static let limit = 64 << 10

    let directories: [String]
    let logger: Logger

    private struct Content: Codable {
        var topologyID: String
        var masters: [String]
        /// The cluster's recovery number, which increases with each forced recovery of the masters.
        ///
        /// A stored file may lack it.
        var epoch: UInt64?
        var site: SiteState?
    }

    /// Whether no directory was added since the file was last written.
    var isInEveryDirectory: Bool {
        directories.allSatisfy { PosixDisk().exists("\($0)/\(ClusterFile.name)") }
    }

    /// Reads and merges the files of all directories, skipping those with I/O errors.
    ///
    /// - Throws: If the directories belong to different clusters, or if a file is malformed and no
    ///   other file names the cluster.
    func load() throws(CommandFailure) -> ClusterMemory {
        var memory = ClusterMemory()
        var origin = ""
        var damages: [CommandFailure] = []
        for directory in directories {
            let content: ClusterMemory?
            do throws(CommandFailure) {
                content = try ClusterFile.read("\(directory)/\(ClusterFile.name)", logger)
            } catch {
                damages.append(error)
                continue
            }
            guard let found = content else { continue }
            if memory.masters.isEmpty { memory.masters = found.masters }
            guard !found.topologyID.isEmpty else { continue }
            guard memory.topologyID.isEmpty || memory.topologyID == found.topologyID else {
                throw .state(
                    "\(directory) belongs to cluster \(found.topologyID), \(origin) to "
                        + "\(memory.topologyID): one server cannot be in both; check -dir, or "
                        + "delete \(ClusterFile.name) in the directory that is to change its cluster, "
                        + "but only if it holds no volumes, because the clusters use the same volume ids"
                )
            }
            memory.topologyID = found.topologyID
            memory.epoch = max(memory.epoch, found.epoch)
            origin = directory
        }
        if let damage = damages.first, memory.topologyID.isEmpty { throw damage }
        for damage in damages { logger.error("\(damage)") }
        return memory
    }

    /// The newest role in a mirror that any directory has; ``load()`` reports unusable files.
    var site: SiteState {
        directories.reduce(SiteState()) { newest, directory in
            guard
                let bytes = try? PosixDisk().readFile(
                    "\(directory)/\(ClusterFile.name)", limit: ClusterFile.limit),
                let found = try? JSONDecoder().decode(Content.self, from: Data(bytes)).site
            else { return newest }
            return found.isNewer(than: newest) ? found : newest
        }
    }

    /// Reads one file, or returns `nil` if it does not exist.
    ///
    /// If a logger is given, an I/O error is logged and treated as a missing file.
    static func read(
        _ path: String, _ logger: Logger? = nil
    ) throws(CommandFailure) -> ClusterMemory? {
        let bytes: [UInt8]
        do {
            bytes = try PosixDisk().readFile(path, limit: ClusterFile.limit)
        } catch {
            if error.isNotFound { return nil }
            guard let logger else { throw .state("\(path) cannot be read: \(error)") }
            logger.error(
                "\(path) cannot be read, so the cluster of this directory is unknown: \(error)")
            return nil
        }
        guard let content = try? JSONDecoder().decode(Content.self, from: Data(bytes)) else {
            throw .state(
                "\(path) cannot be read: expected {\"topologyID\":…,\"masters\":[…]}; remove it if this "
                    + "server belongs to the cluster of -master")
        }
        return ClusterMemory(
            masters: content.masters, topologyID: content.topologyID,
            epoch: content.epoch ?? 0)
    }

    /// Returns the error message for a configured master that belongs to a different cluster.
    func refusal(of foreign: ForeignMaster) -> String {
        let files = directories.map { "\($0)/\(ClusterFile.name)".shellWord }
        let masters = foreign.own.masters.compactMap { PeerAddress($0)?.http }.joined(
            separator: ",")
        let first = foreign.own.masters.lazy.compactMap { PeerAddress($0)?.http }.first ?? ""
        return """
            -mserver=\(foreign.master) is a master of another cluster, \(foreign.cluster); these \
            volumes belong to cluster \(foreign.own.topologyID). To stay in their cluster, use \
            -mserver=\(masters.shellWord). To move them to the other cluster, where their ids must be \
            unused: rm \(files.joined(separator: " ")). If all their masters are permanently lost: weed raft adopt \
            -mdir=./adopted -from=\(files[0]) -address=\(first.shellWord), then \
            start a master there with -mdir=./adopted
            """
    }

    /// Writes the file to every directory, logging those that fail; returns whether any has it.
    @discardableResult
    func save(_ memory: ClusterMemory, site: SiteState = SiteState()) -> Bool {
        let content = Content(
            topologyID: memory.topologyID, masters: memory.masters, epoch: memory.epoch,
            site: site.pair == 0 ? nil : site)
        guard let data = try? JSONEncoder().encode(content) else { return false }
        var isSaved = false
        for directory in directories {
            do throws(DiskError) {
                try PosixDisk().replaceFile(
                    "\(directory)/\(ClusterFile.name)", in: directory, with: Array(data))
                isSaved = true
            } catch {
                logger.warning(
                    "cannot save the cluster's master addresses in \(directory): \(error)")
            }
        }
        return isSaved
    }
}
