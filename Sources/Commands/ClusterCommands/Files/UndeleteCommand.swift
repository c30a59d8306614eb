import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed undelete`: restores deleted files by their ids.
struct UndeleteCommand: Runnable {
    static let command = Command(
        "undelete", "Restore deleted files by id, including all replicas and chunks.",
        details: """
            weed undelete -master=localhost:9333 3,01637037d6 4,02deadbeef
            weed volume files -deleted -within=2h 3 | weed undelete -

            A deleted file can be restored until its volume is vacuumed, encoded or decoded. A file \
            that exists is never overwritten. Prints a JSON array with the status of each file \
            (restored, exists, or with -dryRun deleted) or the error, and exits with 1 if there is \
            any error.
            """, UndeleteCommand.init)

    let master: MasterList
    let isDryRun: Bool
    let isVerbose, usesPublicURL: Bool
    let format: OutputFormat
    let arguments: [String]

    init(_ flags: FlagReader) {
        master = MasterList(flags)
        isDryRun = DryRun.isRequested(flags)
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        usesPublicURL = flags.usesPublicURL
        format = OutputFormat(flags, default: .json)
        arguments = flags.fileArguments()
    }

    private struct Reply: Decodable {
        var status: String
        var size: UInt64
        var chunks: Int
    }

    func run() throws {
        let fids = try FileArguments.ids(in: arguments)
        let isDryRun = isDryRun
        let results = try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL
        ) {
            client async throws(CommandFailure) in
            var results: [Result<Reply, ClusterError>] = []
            await Window.inOrder(fids, width: DeleteCommand.parallelFiles) { fid in
                await UndeleteCommand.undelete(fid, isDryRun: isDryRun, client)
            } deliver: {
                results.append($0)
            }
            return results
        }
        var json = JSONWriter()
        var failed = 0
        json.array { list in
            for (fid, result) in zip(fids, results) {
                list.object {
                    $0.field("fid", fid)
                    switch result {
                    case .success(let reply):
                        $0.field("status", reply.status)
                        $0.field("size", reply.size)
                        if reply.chunks > 0 { $0.field("chunks", reply.chunks) }
                    case .failure(let error):
                        failed += 1
                        $0.field("error", error.description)
                    }
                }
            }
        }
        if format == .json { Terminal.out(json.text) }
        for (fid, result) in zip(fids, results) where format == .text {
            switch result {
            case .success(let reply): Terminal.out("\(fid) \(reply.status), \(reply.size) bytes")
            case .failure(let error): Terminal.error("weed: \(error)")
            }
        }
        guard failed == 0 else {
            throw CommandFailure("\(failed) of \(fids.count) files cannot be restored; see above")
        }
    }

    /// Restores one file, trying the next replica if a server is unavailable or lacks undelete.
    private static func undelete(
        _ fid: String, isDryRun: Bool, _ client: ClusterClient
    ) async -> Result<Reply, ClusterError> {
        guard let id = try? FileID(fid) else { return .failure(.badFileID(fid)) }
        let what = "restoring \(fid)"
        let locations: Locations
        do throws(ClusterError) {
            locations = try await client.locate(id.description, forReading: false)
        } catch {
            return .failure(error)
        }
        var last = ClusterError.badFileID(fid)
        for url in locations.urls {
            var request = ClusterRequest(
                url, "/undelete?fid=\(id)&dryRun=\(isDryRun)", method: "POST")
            request.authorize(locations.token)
            request.timeout = .seconds(3600)
            do throws(ClusterError) {
                let response = try await client.ask(what, request)
                if response.status == 200, let reply = response.decoded(Reply.self) {
                    return .success(reply)
                }
                let text =
                    response.status == 400
                    ? "this server has no undelete: upgrade it" : response.errorMessage
                last = .refused(what: what, address: url, status: response.status, text: text)
                guard [400, 503].contains(response.status) else { break }
            } catch {
                last = error
            }
        }
        return .failure(last)
    }
}
