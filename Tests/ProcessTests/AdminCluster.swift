import Foundation
import Model
import TestSupport
import Testing

/// A master and volume servers in processes of their own, for the commands that look after a cluster.
final class AdminCluster {
    let url = FileManager.default.temporaryDirectory
        .appending(path: "weed-admin-\(UInt64.random(in: 0 ... .max))")
    let master: Child
    /// `host:port.grpcPort` of the master.
    let address: String
    private(set) var servers: [Child] = []
    /// `host:port` of the volume servers that run SeaweedFS, by their numbers.
    private var seaweedFSServers: [Int: String] = [:]

    /// Starts them and waits until the servers have joined; `prepare` may fill their parent directory.
    init(
        servers count: Int, master flags: String..., prepare: (String) throws -> Void = { _ in }
    ) throws {
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        try prepare(url.path)
        let directory = url.appending(path: "m").path
        master = try Child(["master", "-mdir=\(directory)", "-ip=127.0.0.1", "-port=0"] + flags)
        try master.waitUntil("the master is ready") { $0.contains("master state") }
        let line = master.errors.split(separator: "\n").first { $0.contains("gRPC on port") }
        address = try #require(line?.split(separator: " ").last.map(String.init))
        for _ in 0..<count { try start() }
    }

    /// Starts a master of SeaweedFS, which keeps no catalog, and weed's volume servers under it.
    init(serversUnderSeaweedFS count: Int) throws {
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        let port = try FreePorts.pair().master
        master = try Child(
            [
                "master", "-mdir=\(url.path)", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                "-port=\(port)", "-peers=none", "-telemetry=false",
            ], program: SeaweedFSBinary.path)
        address = "127.0.0.1:\(port)"
        for _ in 0..<count {
            try start()
            try awaitListing(of: try server(servers.count - 1))
        }
    }

    deinit { try? FileManager.default.removeItem(at: url) }

    /// Starts another volume server, in the directory of `number` if that was there.
    @discardableResult
    func start(_ number: Int? = nil, _ flags: String...) throws -> Child {
        let server = try Child(
            Child.overriding(
                [
                    "volume", "-dir=\(directory(number ?? servers.count))", "-mserver=\(address)",
                    "-ip=127.0.0.1", "-port=0", "-preStopSeconds=0", "-max=20",
                ], with: flags))
        try server.waitUntilJoined()
        servers.append(server)
        return server
    }

    /// Starts another volume server that runs SeaweedFS, whose volumes are in compatibility mode.
    func startSeaweedFS() throws {
        let path = directory(servers.count)
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        let program = try SeaweedFSBinary.path
        // SeaweedFS needs an index beside each data file that a test has planted.
        _ = try Child(["fix", path], program: program).wait()
        let port = try FreePorts.pair().volume
        let node = "127.0.0.1:\(port)"
        seaweedFSServers[servers.count] = node
        servers.append(
            try Child(
                [
                    "volume", "-dir=\(path)", "-mserver=\(address)", "-ip=127.0.0.1",
                    "-ip.bind=127.0.0.1", "-port=\(port)", "-max=20",
                ], program: program))
        try awaitListing(of: node)
    }

    /// Waits until the master lists a volume server, in the way that SeaweedFS's masters offer too.
    private func awaitListing(of node: String) throws {
        let host = try #require(PeerAddress(address)).http
        try master.waitUntil("\(node) has joined") { _ in
            (try? Child.curl(["http://\(host)/dir/status"]))?.contains(node) == true
        }
    }

    func directory(_ number: Int) -> String { url.appending(path: "v\(number)").path }

    /// `host:port` of a volume server.
    func server(_ number: Int) throws -> String {
        if let node = seaweedFSServers[number] { return node }
        let address = try #require(servers[number].address("volume server"))
        return address.replacing("http://", with: "")
    }

    /// The address of one of weed's volume servers, with its gRPC port.
    func rpcAddress(_ number: Int) throws -> PeerAddress {
        try servers[number].waitUntil("it serves gRPC") { $0.contains("gRPC on port") }
        let line = servers[number].errors.split(separator: "\n").first {
            $0.contains("gRPC on port")
        }
        return try #require(line?.split(separator: " ").last.flatMap { PeerAddress(String($0)) })
    }

    /// Runs a command on this cluster; flags of the client go before what follows `--`.
    func run(_ line: String) throws -> (code: Int32, output: String, errors: String) {
        let child = try Child(
            line.split(separator: " ").map(String.init) + ["-master=\(address)"])
        let code = child.wait()
        return (code, child.output, child.errors)
    }

    /// Runs a command until it says what is wanted; what volume servers have the master hears a little later.
    func waitUntil(
        _ what: String, _ line: String,
        _ isTrue: ((code: Int32, output: String, errors: String)) -> Bool
    ) throws {
        let end = Date().addingTimeInterval(60)
        while true {
            let result = try run(line)
            if isTrue(result) { return }
            guard Date() < end else {
                throw ChildError(text: "not \(what): weed \(line) says \(result)")
            }
            usleep(100_000)
        }
    }

    /// Uploads a text; returns the id of the file.
    func upload(_ text: String, _ flags: String = "") throws -> String {
        let file = url.appending(path: "upload.txt")
        try Data(text.utf8).write(to: file)
        let result = try run("upload \(flags) \(file.path)")
        let fields = result.output.split(separator: "\"").map(String.init)
        let place = try #require(fields.firstIndex(of: "fid"), "\(result)")
        return fields[place + 2]
    }
}
