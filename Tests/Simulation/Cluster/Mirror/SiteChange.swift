import BucketMessages
import Bytes
import Model
import ReplicaControl

@testable import BucketStorage
@testable import Needles
@testable import Replication

/// A client's change or a mirror's copy at its coordinator.
struct SiteChange: Change {
    enum Kind: Sendable {
        case client(FileVersion)
        case copy(FileCopy)
    }

    typealias Applied = @Sendable (Result<ChangeReceipt, NeedleError>) -> Void

    let kind: Kind
    let site: SimulatedSite
    let server: Server
    let volume: Volume
    /// How long the disk takes, if a script says so.
    var diskTime: Ticks?

    init(_ kind: Kind, _ site: SimulatedSite, _ server: Server, _ volume: Volume) {
        self.kind = kind
        self.site = site
        self.server = server
        self.volume = volume
    }

    var key: NeedleKey {
        switch kind {
        case .client(let version): version.file.key
        case .copy(let copy): copy.change.key
        }
    }

    var generation: UInt64? { if case .copy(let copy) = kind { copy.generation } else { nil } }
    var isConditional: Bool { generation != nil }
    var isAbandoned: Bool { false }

    func submit() async -> ChangeOutcome<ChangeReceipt> {
        let outcome = try? await site.world.timeline.suspend(timeout: 60 * second) {
            (respond: @escaping Completion<ChangeOutcome<ChangeReceipt>>) in
            server.host.submit(self, to: volume) { admission in
                admission.end()
                respond(.success(.failure(.refused("compatibility mode"))))
            } completion: {
                respond(.success($0))
            }
        }
        return (server.isAlive ? outcome : nil) ?? .failure(.indeterminate("killed"))
    }

    func apply(isRepeated: Bool, _ completion: @escaping Applied) {
        server.after(
            diskTime ?? server.diskTime, orElse: { completion(.failure(.closed(volume.id))) }
        ) {
            // The engine's pools run inline, so it has answered when the call returns.
            let result = Box(Result<Void, NeedleError>.failure(.closed(volume.id)))
            let ledger = site.mirror.ledger
            let before = ledger.version(of: key, in: volume)
            switch kind {
            case .client(let version) where version.isDelete:
                volume.delete(key, cookie: version.file.cookie) {
                    result.value = $0.map { _ in }
                    if before != nil { version.hasRemovedFile = true }
                    if case .failure(.notFound) = $0 { result.value = .success(()) }
                }
            case .client(let version):
                let text =
                    "<\(version.number)>" + String(repeating: ".", count: site.mirror.padding)
                var content = NeedleContent(body: .bytes(ByteBuffer(string: text)))
                content.lastModified = UInt64((World.origin + version.began) / second)
                volume.write(
                    key, cookie: version.file.cookie,
                    content
                ) {
                    result.value = $0.map { _ in }
                }
                version.writtenAt = max(version.writtenAt, volume.lastAppend)
                if case .success = result.value {
                    let isFirst = version.writers.insert(server.name).inserted
                    if !isFirst, before == nil { version.wasUndone = true }
                }
            case .copy(let copy):
                copy.apply(to: volume, isRepeated: isRepeated) { result.value = $0.map { _ in } }
                if case .success = result.value {
                    ledger.checkCopy(of: key, in: volume, over: before)
                    if site.holdsChunks(volume.id) {
                        site.copiedChunks[volume.id, default: []].insert(key)
                    } else if site.holdsNames(volume.id), let needle = server.peek(key, in: volume),
                        let record = try? NameRecord(stored: needle)
                    {
                        site.mirror.gateways?.checker.checkArrival(of: record, in: volume, on: site)
                    }
                }
            }
            site.world.tell(
                "\(site.name) \(server.name): \(generation == nil ? "a client" : "the mirror") "
                    + "turns key \(key) of volume \(volume.id) from "
                    + "\(before?.number ?? -1) into \(ledger.version(of: key, in: volume)?.number ?? -1): "
                    + "\(result.value)"
            )
            completion(result.value.map { ChangeReceipt() })
        }
    }

    func send(
        to peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        request(peer, stamp, isProbe: false, completion)
    }

    func probe(
        _ peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        request(peer, stamp, isProbe: true, completion)
    }

    private func request(
        _ peer: String, _ stamp: ChangeStamp, isProbe: Bool,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        let world = site.world
        world.timeline.spawn {
            let outcome = try? await world.timeline.suspend(timeout: 3 * second) {
                (respond: @escaping Completion<ChangeOutcome<Void>>) in
                guard server.isAlive else { return }
                world.request(
                    from: server.machine.number, to: world.machine(at: peer),
                    { receive(on: $0, stamp, isProbe: isProbe, $1) }, respond)
            }
            server.after(.zero) { completion(outcome ?? .failure(.indeterminate("no answer"))) }
        }
    }

    private func receive(
        on member: Server, _ stamp: ChangeStamp, isProbe: Bool,
        _ reply: @escaping Completion<ChangeOutcome<Void>>
    ) {
        guard let replica = member.volumes[volume.id] else {
            return reply(.success(.failure(.wrongEpoch(volume.id))))
        }
        var sent = kind
        var stamp = stamp
        if case .copy(let copy) = kind {
            sent = .copy(FileCopy(copy.change, generation: copy.generation))
        }
        if site.plant == .onlyCoordinatorChecks, member.host.site.obeyed.role == .standby {
            stamp.generation = member.host.site.obeyed.generation
        }
        member.host.receive(key, stamp, in: replica) { [sent] done in
            guard isProbe else {
                return SiteChange(sent, site, member, replica).apply(isRepeated: false, done)
            }
            done(replica.refusal().map { .failure($0) } ?? .success(ChangeReceipt()))
        } _: {
            reply(.success(Server.memberReply(for: $0, in: replica.id)))
        }
    }
}
