import BucketMessages
import Model
import ReplicaControl

@testable import BucketStorage
@testable import Needles
@testable import Replication

/// A gateway's change at its coordinator, which travels to the other members as a plain one.
struct GatewayChange: Change {
    typealias Done = @Sendable (Result<ChangeReceipt, NeedleError>) -> Void

    let change: BucketChange
    let site: BucketSite
    let server: Server
    let volume: Volume
    let began: Ticks
    let appliedAt = Box<Ticks>(-1)

    var key: NeedleKey { change.id.key }
    var isConditional: Bool { change.isConditional }
    var isAbandoned: Bool { site.world.now > began + 30 * second }

    func apply(isRepeated: Bool, _ completion: @escaping Done) {
        let ignoresCondition =
            site.plant == .repeatedCreate && isRepeated && (try? volume.isLive(key)) == false
        apply(to: volume, on: server, isPlain: ignoresCondition, completion)
    }

    private func apply(
        to volume: Volume, on server: Server, isPlain: Bool, _ completion: @escaping Done
    ) {
        server.after(server.diskTime, orElse: { completion(.failure(.closed(volume.id))) }) {
            // The engine's pools run inline, so it has answered when the call returns.
            let result = Box(Result<ChangeReceipt, NeedleError>.failure(.closed(volume.id)))
            var applied = change
            if isPlain {
                applied = BucketChange(file: change.id, nil)
                if case .bytes(let bytes) = change.content?.body {
                    applied = BucketChange(file: change.id, bytes)
                }
            }
            if !isPlain { site.losses.inspect(volume, on: server) }
            applied.apply(to: volume) { result.value = $0 }
            if !isPlain, volume.kind.holdsNames, case .success = result.value {
                appliedAt.value = site.world.now
                site.losses.noteApplied(change)
            }
            site.world.tell(
                "\(server.name): \(change.content == nil ? "delete" : "put") of \(change.id): "
                    + "\(result.value.map { _ in })"
            )
            if volume.kind.holdsNames, change.content != nil {
                site.checker.checkFiles(of: volume, on: server)
            }
            completion(result.value)
        }
    }

    func send(to peer: String, _ stamp: ChangeStamp, _ completion: @escaping BucketSite.MemberReply)
    {
        guard let relay = site.relay else {
            return request(peer, stamp, isProbe: false, completion)
        }
        relay(change, { request(peer, stamp, isProbe: false, $0) }, completion)
    }

    func probe(_ peer: String, _ stamp: ChangeStamp, _ completion: @escaping BucketSite.MemberReply)
    {
        request(peer, stamp, isProbe: true, completion)
    }

    private func request(
        _ peer: String, _ stamp: ChangeStamp, isProbe: Bool,
        _ completion: @escaping BucketSite.MemberReply
    ) {
        let id = volume.id
        server.askMember(peer, of: id, completion) { member, reply in
            guard let volume = member.volumes[id] else {
                return reply(.success(.failure(.wrongEpoch(id))))
            }
            member.host.receive(key, stamp, in: volume) { done in
                guard isProbe else { return apply(to: volume, on: member, isPlain: true, done) }
                done(volume.refusal().map { .failure($0) } ?? .success(ChangeReceipt()))
            } _: { result in
                reply(.success(Server.memberReply(for: result, in: id)))
            }
        }
    }
}
