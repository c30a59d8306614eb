import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed stat`: describes files without fetching them.
struct StatCommand: Runnable {
    static let command = Command(
        "stat", "Show the name, type, size, time and servers of files.",
        details: """
            weed stat -master=localhost:9333 3,01637037d6

            Exits with 1 if a file or one of its chunks is missing, is damaged or cannot be reached.
            """, StatCommand.init)

    let transfer: TransferFlags
    let format: OutputFormat
    let arguments: [String]

    init(_ flags: FlagReader) {
        transfer = TransferFlags(flags)
        format = OutputFormat(flags)
        arguments = flags.fileArguments()
        flags.advise(
            on: "<fids> ...",
            "Give ids, URLs or - for standard input; for the cluster, use `weed status`.")
    }

    private struct Found: Sendable {
        let details: FileDetails
        let servers: [String]

        /// The details that the file has, by the names under which they are printed.
        var texts: [(name: String, value: String)] {
            let modified = details.modified.map { Timestamp(seconds: $0).utcText }
            return [
                ("name", details.name), ("type", details.type), ("modified", modified),
                ("eTag", details.eTag),
            ]
            .compactMap { name, value in value.map { (name, $0) } }
        }
    }

    private typealias Outcome = (fid: String, result: Result<Found, ClusterError>)

    func run() throws {
        let fids = try FileArguments.ids(in: arguments)
        let failed = try transfer.withClient { client in
            var failed = 0
            var json = JSONWriter()
            let checker = FileChecker(client)
            json.begin(.array)
            await Window.inOrder(fids, width: transfer.parallel) { fid -> Outcome in
                do throws(ClusterError) {
                    let details = FileDetails(try await checker.check(fid))
                    let servers = try await client.locate(fid, forReading: true).urls
                    return (fid, .success(Found(details: details, servers: servers)))
                } catch {
                    return (fid, .failure(error))
                }
            } deliver: { outcome in
                if case .failure = outcome.result { failed += 1 }
                if format == .json {
                    json.object { Self.write(outcome, to: &$0) }
                } else {
                    Self.print(outcome)
                }
            }
            json.end(.array)
            if format == .json { Terminal.out(json.text) }
            return failed
        }
        guard failed == 0 else {
            throw CommandFailure(
                "\(failed) of \(fids.count) files could not be examined; see above")
        }
    }

    private static func print(_ outcome: Outcome) {
        switch outcome.result {
        case .failure(let error): Terminal.error("weed: \(Terminal.line("\(error)"))")
        case .success(let found):
            let size =
                Quantity.count(Int(clamping: found.details.size), "byte")
                + (found.details.isChunked ? ", in chunks" : "")
            let fields =
                found.texts + [("size", size), ("servers", found.servers.joined(separator: " "))]
            let lines = fields.map { name, value in
                let padding = String(repeating: " ", count: 9 - name.count)
                return "  \(name):\(padding)\(Terminal.line(value))"
            }
            Terminal.out(([outcome.fid] + lines).joined(separator: "\n"))
        }
    }

    private static func write(_ outcome: Outcome, to json: inout JSONWriter) {
        json.field("fid", outcome.fid)
        switch outcome.result {
        case .failure(let error): json.field("error", error.description)
        case .success(let found):
            for (name, value) in found.texts { json.field(name, value) }
            json.field("size", found.details.size)
            json.field("chunked", found.details.isChunked)
            json.field("servers", unlessEmpty: found.servers)
        }
    }
}
