import Bytes
import ClusterClient
import CommandSupport
import HTTPClient
import Model
import Needles
import Platform
import Raft
import Sockets

/// Asks the masters which volumes this server's directories used to hold.
///
/// This lets the server tell an unmounted or wiped disk from a new directory.
struct DirectoryHistoryQuery: Sendable {
    /// The timeout for each master.
    static let timeout = Duration.seconds(2)

    /// `host:port` of the masters.
    let masters: [String]
    /// The address of the volume server.
    let server: HostPort
    let loops: Loops

    /// Returns the directories that the masters remember, ignoring masters that fail to respond.
    func records() async -> [DirectoryRecord] {
        // A server on an ephemeral port has no stable address to look up.
        guard server.port != 0 else { return [] }
        var limits = HTTPClient.Limits()
        limits.connect = DirectoryHistoryQuery.timeout
        limits.collected = UInt64(DirectoryRecord.textLimit)
        let client = HTTPClient(loops: loops, limits: limits)
        defer { client.shutdown() }
        let target = "/vol/directories?node=" + server.description.queryEscaped
        return await withTaskGroup(of: [DirectoryRecord].self) { group in
            for master in masters {
                group.addTask {
                    let response = try? await client.send {
                        var request = ClientRequest(
                            address: master, head: ClientRequest.head("GET", target, to: master))
                        request.timeout = DirectoryHistoryQuery.timeout
                        return request
                    }
                    guard let response, response.status == 200 else { return [] }
                    return DirectoryRecord.parse(Array(response.body.readableBytesView))
                }
            }
            return await group.reduce(into: []) { $0 += $1 }
        }
    }

    /// Queries the masters only if one of the store's directories is missing or new.
    func records(for store: StoreConfiguration) async -> [DirectoryRecord] {
        let areKnown = store.directories.allSatisfy { store.disk.exists("\($0.path)/vol_dir.uuid") }
        return areKnown ? [] : await records()
    }

    /// Keeps the master of `weed server` from recreating a missing data directory.
    static func checkMasterDirectory(
        _ configuration: ServerConfiguration, loops: Loops
    ) async throws(CommandFailure) {
        let master = configuration.master
        let volume = configuration.volume
        var store = StoreConfiguration(volume)
        guard !store.disk.exists(master.directory) else { return }
        let own = HostPort(host: configuration.process.address.host, port: volume.ports.http)
        store.recalledDirectories = await DirectoryHistoryQuery(
            masters: master.peers.addresses, server: own, loops: loops
        ).records(for: store)
        guard let refusal = VolumeStore.refusal(toCreate: master.directory, store) else { return }
        throw .state("\(refusal); the master's state is kept there too (-master.dir)")
    }
}
