import BucketMessages
import Buckets
import Model
import Replication
import Testing

@testable import BucketStorage

/// A run with one bucket and no random faults, in which a test holds requests at chosen steps.
final class BucketScript: @unchecked Sendable {
    // Only the world's thread uses it.
    /// A request that is under way.
    struct Running {
        let client: GatewayClient
        let result: World.Pending<Void>
    }

    typealias Work = @Sendable (GatewayClient) async throws -> Void

    let world: World
    let site: BucketSite
    let rewinds: RewindChecker
    private let gateway: SimulatedGateway

    private init(_ world: World, replication: UInt8, plant: BucketPlant?) {
        self.world = world
        site = BucketSite(world, replication: replication, plant: plant)
        rewinds = RewindChecker(site)
        gateway = SimulatedGateway(site, sweepWait: .seconds(180))
    }

    /// Runs a script, which must pass, and once for each of `plants`, which must break its invariant.
    static func play(
        machines: Int = 3, replication: UInt8 = 1, catching plants: [BucketPlant] = [],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (BucketScript) throws -> Void
    ) {
        for plant in [nil] + plants {
            World.play(racks: [machines], seeds: 1...1, sourceLocation: sourceLocation) { world in
                let run = BucketScript(world, replication: replication, plant: plant)
                do {
                    try run.perform { try await BucketLife($0.bucket).create() }
                    try script(run)
                    try world.run(for: second)
                    run.site.checker.checkHistories(of: BucketRun.buckets[0])
                    run.rewinds.check()
                    try world.run(for: millisecond)
                } catch let violation as Violation
                    where violation.invariant - 100 == plant?.invariant
                {
                    return
                }
                if let plant { try world.expect(false, "the planted bug \(plant) to be caught") }
            }
        }
    }

    func client() -> GatewayClient { GatewayClient(gateway, BucketRun.buckets[0]) }

    /// Starts a request, and runs until it is held, if it has such a step.
    func start(
        before: GatewayRequest.Selection? = nil, after: GatewayRequest.Selection? = nil,
        avoiding server: Int? = nil,
        isPlanted: Bool = false, _ work: @escaping Work
    ) throws -> Running {
        let client = client()
        client.request.avoided = server.map { world.machines[$0].address.http }
        client.request.planter = isPlanted ? site.plant.map(BucketPlanter.init) : nil
        let running = Running(client: client, result: world.start { try await work(client) })
        if before != nil || after != nil { try hold(running, before: before, after: after) }
        try world.run(for: 200 * millisecond)
        return running
    }

    /// Lets a request go on until it is held again.
    func hold(
        _ running: Running, before: GatewayRequest.Selection? = nil,
        after: GatewayRequest.Selection? = nil
    ) throws {
        let request = running.client.request
        request.holdsBefore = before
        request.holdsAfter = after
        try world.run(for: 100 * millisecond)
        try world.run { request.isHeld || running.result.value != nil }
    }

    /// Lets a request end, and returns the kind of its failure, if any.
    @discardableResult
    func finish(_ running: Running) throws -> BucketError.Kind? {
        try hold(running)
        guard case .failure(let error) = try world.outcome(of: running.result) else { return nil }
        return (error as? BucketError)?.kind ?? .conflict
    }

    func perform(avoiding server: Int? = nil, isPlanted: Bool = false, _ work: @escaping Work)
        throws
    {
        try world.outcome(of: start(avoiding: server, isPlanted: isPlanted, work).result).get()
    }

    /// Expects a result of the product as it is; that of a planted bug is for the invariants to judge.
    func expect(_ running: Running, toEndAs kind: BucketError.Kind?, line: Int = #line) throws {
        let found = try finish(running)
        try world.expect(
            found == kind || site.plant != nil,
            "another result than \(found?.rawValue ?? "success")", line: line)
    }

    func beginUpload(of name: [UInt8]) throws -> UploadID {
        let bucket = client().bucket
        return try world.finish {
            try await MultipartUpload.begin(
                BucketObject(name, in: bucket), metadata: ObjectMetadata()
            ).id
        }
    }

    /// Keeps the next change of a record at its coordinator, and returns the action that lets it go on.
    ///
    /// If it `arrives`, the other members apply it at once, but the coordinator has to repeat it.
    func holdReplication(arrives: Bool = false) -> () -> Void {
        let held = Box<(change: BucketChange?, actions: [Action])>((nil, []))
        site.relay = { change, send, reply in
            guard change.isConditional, (held.value.change ?? change) === change else {
                return send(reply)
            }
            held.value.change = change
            if arrives { send { _ in } }
            held.value.actions.append {
                if arrives { reply(.failure(.overloaded)) } else { send(reply) }
            }
        }
        return { [site] in
            site.relay = nil
            for action in held.value.actions { action() }
        }
    }
}

extension HostRequest.Operation {
    var isFileWrite: Bool { if case .writeFile = self { true } else { false } }
    var isScan: Bool { if case .scan = self { true } else { false } }

    func installs(_ kind: NameRecord.Kind) -> Bool {
        if case .change(_, _, let new) = self { new?.kind == kind } else { false }
    }
    func scans(through key: NeedleKey) -> Bool {
        if case .scan(let keys) = self { keys.upperBound == key } else { false }
    }
}
