import Bytes
import ClusterClient
import CommandSupport
import HTTPClient
import Model
import Platform
import Sockets

/// Asks the masters which volumes this server's directories used to hold.
///
/// This lets the server tell an unmounted or wiped disk from a new directory.
struct DirectoryHistoryQuery: Sendable {
    /// The timeout for each master.
    static let timeout = Duration.seconds(2)

    /// How long a server waits for a master before it creates a missing directory.
    ///
    /// After a reboot they start together, and the directory may belong on a disk that is not mounted.
    private static let patience = Duration.seconds(8)

    /// `host:port` of the masters.
    let masters: [String]
    /// The address of the volume server.
    let server: HostPort
    let loops: Loops

    /// Returns the directories that the masters remember, ignoring masters that fail to respond.
    func records() async -> [DirectoryRecord] { await answers() ?? [] }

    /// Returns `nil` if no master can tell yet.
    private func answers() async -> [DirectoryRecord]? {
        // A server on an ephemeral port has no stable address to look up.
        guard server.port != 0 else { return [] }
        var limits = HTTPClient.Limits()
        limits.connect = DirectoryHistoryQuery.timeout
        limits.collected = UInt64(DirectoryRecord.textLimit)
        let client = HTTPClient(loops: loops, limits: limits)
        defer { client.shutdown() }
        let target = "/vol/directories?settled=true&node=" + server.description.queryEscaped
        return await withTaskGroup(of: [DirectoryRecord]?.self) { group in
            for master in masters {
                group.addTask {
                    let response = try? await client.send {
                        var request = ClientRequest(
                            address: master, head: ClientRequest.head("GET", target, to: master))
                        request.timeout = DirectoryHistoryQuery.timeout
                        return request
                    }
                    guard let response, response.status != 503 else { return nil }
                    guard response.status == 200 else { return [] }
                    return DirectoryRecord.parse(Array(response.body.readableBytesView))
                }
            }
            return await group.reduce(into: nil) { all, answer in
                if let answer { all = (all ?? []) + answer }
            }
        }
    }

    /// Queries the masters only if one of the server's directories is missing or new.
    func records(for volume: VolumeSettings, waitsForMaster: Bool = false) async
        -> [DirectoryRecord]
    {
        guard volume.role?.obstacle == nil else { return [] }
        let disk = PosixDisk()
        let paths = volume.directories.map(\.path)
        guard !paths.allSatisfy({ disk.exists("\($0)/vol_dir.uuid") }) else { return [] }
        let absences = ServerDirectories(volume, master: nil).absences()
        let wouldCreate = paths.contains { !disk.exists($0) && absences[$0] == nil }
        let deadline = ContinuousClock.now + (waitsForMaster && wouldCreate ? Self.patience : .zero)
        while true {
            if let records = await answers() { return records }
            guard .now < deadline, (try? await Task.sleep(for: .milliseconds(100))) != nil else {
                return []
            }
        }
    }
}
