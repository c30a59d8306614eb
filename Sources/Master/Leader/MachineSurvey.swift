import Allocation
import HTTPClient
import Model
import PeerCalls
import RPC
import Raft
import Sockets
import WireMessages

/// The machines and masters that one master has been able to work with just now.
struct MachineSurvey: Sendable {
    /// The most machines that a survey tests.
    static let machineLimit = 16
    /// For how many seconds after its disconnection a machine is still tested.
    private static let absenceLimit: UInt64 = 900

    let master: NodeID
    /// The host of the master's address.
    let host: String
    /// The directories whose servers the master can call, and which can call the master.
    var reached: Set<DirectoryID> = []
    /// The other masters of which a port did not respond.
    var unreachedMasters: Set<NodeID> = []

    func isOnMachine(of directory: DirectoryRow) -> Bool { directory.addressHost == host }

    /// Returns one directory for each machine to test, which are the same under every leader.
    static func machines(in catalog: Catalog, now: UInt64) -> [DirectoryRow] {
        let recent = catalog.directories.values.filter {
            $0.grpcPort > 0 && ($0.lastSeen == 0 || $0.lastSeen + absenceLimit > now)
        }
        // Ids are hashes, so their order gives a fair sample of a large cluster.
        return Array(
            Dictionary(grouping: recent, by: \.machine).values
                .compactMap { $0.min { ($0.lastSeen, $0.id) < ($1.lastSeen, $1.id) } }
                .sorted { $0.id < $1.id }.prefix(machineLimit))
    }
}

/// Takes a ``MachineSurvey`` over the network.
struct Surveyor: Sendable {
    /// How long each test may take; the leader's poll must outlast it.
    static let timeout = Duration.milliseconds(1500)

    private let channels: PeerChannels
    private let http: HTTPClient

    init(channels: PeerChannels, loops: Loops) {
        self.channels = channels
        http = HTTPClient(loops: loops, limits: HTTPClient.Limits())
    }

    func shutdown() { http.shutdown() }

    /// Tests the other masters, and the servers of those `directories` that the catalog lists.
    ///
    /// A request names no address, so that it cannot make a master call anything but its cluster.
    func survey(_ directories: some Sequence<DirectoryID>, from core: MasterCore) async
        -> MachineSurvey
    {
        let status = core.raftStatus
        let own = core.ownAddress
        let rows = core.newestCatalog.directories
        var survey = MachineSurvey(master: status.node, host: own.host)
        await withTaskGroup(of: (reached: DirectoryID?, unreached: NodeID?).self) { group in
            for id in directories.prefix(MachineSurvey.machineLimit) {
                guard let row = rows[id], let address = PeerAddress("\(row.url).\(row.grpcPort)")
                else { continue }
                let server = RemoteVolumeServer(address, channels: channels)
                group.addTask {
                    let works = await server.exchangesPings(with: own, within: Self.timeout)
                    return (works ? id : nil, nil)
                }
            }
            for member in status.membership.members where member.id != status.node {
                guard let address = core.configuration.master(member.address) else { continue }
                group.addTask {
                    async let hasHTTP = answersHTTP(address)
                    let hasRPC = await answersRPC(address)
                    let works = await hasHTTP && hasRPC
                    return (nil, works ? nil : member.id)
                }
            }
            for await (reached, unreached) in group {
                if let reached { survey.reached.insert(reached) }
                if let unreached { survey.unreachedMasters.insert(unreached) }
            }
        }
        return survey
    }

    private func answersHTTP(_ master: PeerAddress) async -> Bool {
        let asking = Task {
            let response = try? await http.send {
                var request = ClientRequest(
                    address: master.http,
                    head: ClientRequest.head("GET", "/healthz", to: master.http))
                request.timeout = Self.timeout
                return request
            }
            return response != nil
        }
        return await asking.value(within: Self.timeout) ?? false
    }

    private func answersRPC(_ master: PeerAddress) async -> Bool {
        (try? await channels.call(master, timeout: Self.timeout, MasterPb_Seaweed.ping, .init()))
            != nil
    }
}
