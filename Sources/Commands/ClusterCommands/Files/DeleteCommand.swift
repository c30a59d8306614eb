import AdminClient
import ClusterClient
import CommandSupport
import Flags
import HTTPClient
import Log
import Model
import ReplicaControl

/// `weed delete`: deletes files by their ids.
struct DeleteCommand: Previewable {
    static let command = Command(
        "delete", "Delete files by id, including all replicas and chunks.",
        details: """
            weed delete -master=localhost:9333 3,01637037d6 4,02deadbeef

            Prints a JSON array with the stored size of each deleted file, or the error.
            """, DryRun.option(DeleteCommand.init))

    let master: MasterList
    let isVerbose, usesPublicURL: Bool
    let format: OutputFormat
    let arguments: [String]

    init(_ flags: FlagReader) {
        master = MasterList(flags, isDestructive: true)
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        usesPublicURL = flags.usesPublicURL
        format = OutputFormat(flags, default: .json)
        arguments = flags.fileArguments()
    }

    /// The maximum number of concurrent deletes.
    static let parallelFiles = 4

    /// The result of deleting one file, which on success is its size.
    private typealias Outcome = FileOutcome<Int>

    /// Returns the reason for each of the files' volumes that rejects deletes.
    private func obstacles(_ fids: [String]) -> [VolumeID: String] {
        let ids = Array(Set(fids.compactMap { try? FileID($0).volume }))
        guard !ids.isEmpty else { return [:] }
        var obstacles: [VolumeID: String] = [:]
        do {
            let volumes = try AdminSession.with(master) { cluster async throws(CommandFailure) in
                try await cluster.volumes(ids)
            }
            for volume in volumes
            where volume.isUnderReplicated
                || volume.replicas.contains(where: {
                    $0.info.isReadOnly && !$0.info.readOnlyCanDelete
                })
            {
                obstacles[volume.id] =
                    "volume \(volume.id) rejects deletes: \(volume.reason ?? "read-only")"
            }
        } catch {
            // A client that may delete files is not necessarily allowed to list volumes.
            Terminal.error(
                "weed: cannot check whether the volumes accept deletes: \(error)", .warning)
        }
        return obstacles
    }

    func preview(_ preview: Preview) throws {
        let fids = try FileArguments.ids(in: arguments, skipsRepeats: true)
        let obstacles = obstacles(fids)
        try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL
        ) {
            client async throws(CommandFailure) in
            for fid in fids {
                await preview.ask(fid) {
                    let size = try await client.head(fid).head.header("content-length")
                    if let reason = obstacles[try FileID(fid).volume] {
                        throw CommandFailure(reason)
                    }
                    return "would be deleted" + (size.map { " (\($0) bytes)" } ?? "")
                }
            }
        }
    }

    func run() throws {
        let fids = try FileArguments.ids(in: arguments, skipsRepeats: true)
        let bar = ProgressBar("delete", total: UInt64(fids.count), unit: .items("files"))
        defer { bar.finish() }
        let outcomes = try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL
        ) {
            client async throws(CommandFailure) in
            var outcomes: [Outcome] = []
            await Window.inOrder(fids, width: DeleteCommand.parallelFiles) { fid in
                await DeleteCommand.delete(fid, client)
            } deliver: {
                outcomes.append($0)
                bar.advance()
            }
            return outcomes
        }
        if format == .json { Terminal.out(Outcome.json(outcomes, successKey: "size")) }
        for outcome in outcomes where format == .text {
            switch outcome.result {
            case .success(let size): Terminal.out("\(outcome.fid) deleted, \(size) bytes")
            case .failure(let error): Terminal.error("weed: \(error)")
            }
        }
        try Outcome.requireSuccess(outcomes, "deleted")
    }

    private static func delete(_ fid: String, _ client: ClusterClient) async -> Outcome {
        do throws(ClusterError) {
            do { _ = try FileID(fid) } catch { throw ClusterError.badFileID(fid) }
            return Outcome(fid: fid, result: .success(try await client.delete(fid)))
        } catch {
            return Outcome(fid: fid, result: .failure(error))
        }
    }

}
