internal import ClusterClient
internal import CommandSupport
internal import Dispatch
internal import FoundationEssentials
internal import Glibc
internal import Log
internal import Model
internal import PeerCalls
internal import Platform
internal import MasterClient

/// Persists the cluster's id and known masters in each data directory of a volume server.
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
        /// Earlier releases did not store it.
        var epoch: UInt64?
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
                        + "delete \(ClusterFile.name) in the directory that is to change its cluster"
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

    /// Returns a function that writes the file to all directories, using one thread for each.
    ///
    /// The function waits at most two seconds, because heartbeats must continue while a disk
    /// stalls.
    func makeWriter() -> @Sendable (ClusterMemory) -> Void {
        let writers = directories.map {
            (
                ClusterFile(directories: [$0], logger: logger),
                WorkerPool(name: "cluster-file", count: 1)
            )
        }
        return { memory in
            let saving = DispatchGroup()
            for (file, thread) in writers {
                saving.enter()
                thread.submit {
                    file.save(memory)
                    saving.leave()
                }
            }
            _ = saving.wait(timeout: .now() + 2)
        }
    }

    /// Writes the file to every directory, logging and skipping those that fail.
    func save(_ memory: ClusterMemory) {
        let content = Content(
            topologyID: memory.topologyID, masters: memory.masters, epoch: memory.epoch)
        guard let data = try? JSONEncoder().encode(content) else { return }
        for directory in directories {
            do throws(DiskError) {
                try PosixDisk().replaceFile(
                    "\(directory)/\(ClusterFile.name)", in: directory, with: Array(data))
            } catch {
                logger.warning(
                    "cannot save the cluster's master addresses in \(directory): \(error)")
            }
        }
    }
}
