import Bytes
import Model

@testable import DiskSupport
@testable import Needles

extension World {
    /// Prepares fingerprints, reconciles, or checks the digest.
    func digestStep(_ volume: Volume) throws {
        switch pick(0...3) {
        case 0:
            try volume.prepareFingerprints()
            // a cut may have kept the digest from being saved
            expectsDigest = expectsDigest || !disk.isCut
        case 1: try reconcile(volume)
        default: try checkDigest(volume)
        }
    }

    private func reconcile(_ volume: Volume) throws {
        var outcomes: [(key: NeedleKey, version: Version?)] = []
        for _ in 0..<pick(0...3) {
            let key = NeedleKey(pick(1...11))
            if !oracle.rotten.contains(key) { outcomes.append((key, chance(30) ? nil : version())) }
        }
        let changes = outcomes.map { key, version -> ReconciledChange in
            guard let version else { return .delete(key) }
            var content = version.content
            // with a TTL the record keeps its append time, which is older than those before it
            if version.hasTTL { content.ttl = World.ttl }
            return .write(
                key, cookie: World.cookie(key), content: content,
                appendTime: 1_770_000_000_000_000_000)
        }
        for (key, version) in outcomes { oracle.leaveOpen(key, version) }
        try volume.reconcile(changes)
        for (key, version) in outcomes { oracle.acknowledge(key, version, settles: false) }
        // in every sync mode
        oracle.settleAll()
    }

    private static let ttl = TimeToLive.longest

    /// The digest is that of the files which the oracle knows, and of the rotten ones as the volume lists them.
    func checkDigest(_ volume: Volume) throws {
        guard let digest = volume.digest else {
            if expectsDigest { throw Violation("the digest was lost") }
            return
        }
        var sum = UInt64(0)
        var files = UInt64(0)
        for key in oracle.names {
            let state = try volume.keyState(key)
            guard let version = oracle.visible(key) else {
                if state?.isDeleted == false { throw Violation("needle \(key) has a fingerprint") }
                continue
            }
            var content = version.content
            let stored = try volume.read(
                key, cookie: World.cookie(key), streamsBase: false, acceptsOutdated: true)
            content.ttl = stored?.ttl ?? .none
            content.lastModified = stored?.lastModified
            let expected = Volume.fingerprint(
                key: key, cookie: World.cookie(key), content: content,
                checksum: content.body.checksum)
            guard state?.fingerprint == expected else {
                throw Violation("needle \(key) has a wrong fingerprint")
            }
            sum &+= expected
            files += 1
        }
        for key in oracle.rotten {
            guard let state = try volume.keyState(key), !state.isDeleted else { continue }
            sum &+= state.digestTerm
            files += 1
        }
        guard digest == (sum, files) else {
            throw Violation("the digest is \(digest), expected \((sum, files))")
        }
    }
}

extension Version {
    fileprivate var hasTTL: Bool { seed % 2 == 0 }

    fileprivate var content: NeedleContent {
        var content = NeedleContent(body: .bytes(ByteBuffer(bytes: bytes)), name: name)
        content.pairs = pairs
        return content
    }
}
