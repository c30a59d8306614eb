import ClusterClient
import CommandSupport
import Flags

/// `weed cat`: writes files to standard output.
struct CatCommand: Runnable {
    static let command = Command(
        "cat", "Write the content of files to standard output.",
        details: """
            weed cat -master=localhost:9333 3,01637037d6 | tar -x

            Stops at the first file that fails, and exits with 1.
            """, CatCommand.init)

    let transfer: TransferFlags
    let arguments: [String]

    init(_ flags: FlagReader) {
        transfer = TransferFlags(flags)
        arguments = flags.fileArguments()
    }

    func run() throws {
        let fids = try FileArguments.ids(in: arguments)
        try transfer.withClient { client in
            let downloader = Downloader(cluster: client, directory: ".", progress: nil)
            for fid in fids { try await downloader.fetch(fid, to: "-") }
        }
    }
}
