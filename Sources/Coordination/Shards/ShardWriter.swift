import Erasure
import Model
import Needles
import ReplicaControl

/// Carries out one ``ShardWrite``: computes the shards in one pass, and streams them to their targets.
struct ShardWriter {
    let write: ShardWrite
    let progress: ShardProgress
    /// Opens the stream to a target, which may be this server.
    let connect: (ShardUpload, PeerAddress) throws(StepError) -> any ShardSink

    /// Encodes the data file of a full replica as it is now, and returns the complete encoding.
    func encode(_ volume: Volume, _ geometry: ShardGeometry) throws -> Encoding {
        let snapshot = try volume.snapshotForBase()
        let format = try format(of: geometry.sizing(write.encoding, for: snapshot.length))
        return try stream(format, isFirst: true) { send in
            var encoder = ShardEncoder(format)
            while try unsafe encoder.advance(reading: { try unsafe snapshot.read(into: $0, at: $1) }
            ) {
                try send(encoder.pieces, encoder.pageCount)
            }
            return encoder.encoding
        }
    }

    /// Copies the wanted shards where they are intact, and computes the rest from other shards.
    func rebuild(from sources: [ShardLocation], _ access: ShardAccess) throws -> Encoding {
        let format = try format(of: write.encoding)
        let base = ShardBase(format: format, origin: .listed(sources, access))
        let wanted = Set(write.targets.map(\.number)).sorted()
        return try stream(format, isFirst: false) { send in
            let shards = max(wanted.count, format.ratio.data)
            for runs in PageRequest.windows(of: 0..<format.pageCount, shards: shards) {
                let restored = try base.withReader { (reader) throws(ShardReadError) in
                    try reader.restore(wanted, runs: runs)
                }
                for (pages, pieces) in zip(runs, restored) { try send(pieces, pages.upperBound) }
            }
            return format.encoding
        }
    }

    /// Returns the format of an encoding, or throws if the write's targets do not fit it.
    private func format(of encoding: Encoding) throws(StepError) -> ShardFormat {
        let format = try ShardFormat(
            checking: encoding, of: write.volume.id, shards: write.targets.map(\.number))
        guard (1...format.ratio.total).contains(write.targets.count) else {
            throw StepError(
                .refused,
                "writing \(format.ratio) shards takes 1 to \(format.ratio.total) targets, not "
                    + "\(write.targets.count)")
        }
        return format
    }

    /// Opens the streams, and finishes them if `produce` succeeds.
    ///
    /// `produce` passes on the next pages by shard number, with the number of pages done.
    private func stream(
        _ format: ShardFormat, isFirst: Bool,
        _ produce: (([[UInt8]], Int) throws -> Void) throws -> Encoding
    ) throws -> Encoding {
        var sinks: [any ShardSink] = []
        defer { for sink in sinks { sink.cancel() } }
        for target in write.targets {
            let upload = ShardUpload(
                volume: write.volume, diskType: write.diskType, number: target.number,
                encoding: format.encoding, isFirst: isFirst)
            sinks.append(try connect(upload, target.server))
        }
        let encoding = try produce { pieces, pages in
            for (target, sink) in zip(write.targets, sinks) {
                try sink.append(pieces[target.number])
            }
            let cost = pieces.reduce(0) { $0 + $1.count }
            try progress.advance(to: format.baseBytes(inPages: pages), cost: cost)
        }
        for sink in sinks { try sink.finish(encoding) }
        return encoding
    }
}
