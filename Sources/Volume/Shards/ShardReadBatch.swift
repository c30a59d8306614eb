import Model
import PeerCalls
package import RPC
package import ReplicaControl
package import Shards
import WireMessages

/// Reads from the shards of one encoding that travel to a server in one `ReadShards` call.
package struct ShardReadBatch: Sendable {
    package typealias Outcome = Result<[UInt8], StepError>

    /// The maximum number of pages in a call, which an event loop may have to copy.
    static let pageLimit = 64
    /// An upper bound on the size of a valid request.
    package static let requestBytes = 1024

    let server: PeerAddress
    private(set) var request = VolumeServerPb_ReadShardsRequest()
    /// The position of each of the request's runs among the fetches that were grouped.
    private(set) var positions: [Int] = []
    private let encoding: EncodingID
    private var pages = 0

    /// Creates an empty batch for the server and the encoding of `fetch`.
    private init(like fetch: ShardFetch) {
        server = fetch.server
        encoding = fetch.read.encoding.id
        request.volumeID = fetch.read.volume
        request.encoding = fetch.read.encoding.bytes
        request.isMaintenance = fetch.isMaintenance
    }

    /// Packs fetches into as few calls as the limits allow.
    static func grouping(_ fetches: [ShardFetch]) -> [ShardReadBatch] {
        var batches: [ShardReadBatch] = []
        for (position, fetch) in fetches.enumerated() {
            let index = batches.firstIndex { $0.hasRoom(for: fetch) } ?? batches.count
            if index == batches.count { batches.append(ShardReadBatch(like: fetch)) }
            batches[index].add(fetch.read, at: position)
        }
        return batches
    }

    private func hasRoom(for fetch: ShardFetch) -> Bool {
        server == fetch.server && encoding == fetch.read.encoding.id
            && pages + fetch.read.pageCount <= ShardReadBatch.pageLimit
            && positions.count < ShardRatio.totalLimit
    }

    private mutating func add(_ read: ShardRead, at position: Int) {
        positions.append(position)
        pages += read.pageCount
        request.runs.append(
            .with {
                $0.number = UInt32(read.number)
                $0.pageCount = UInt32(read.pageCount)
                $0.firstPage = UInt64(read.firstPage)
            })
    }

    /// Returns the outcome of one run.
    func outcome(
        _ index: Int, of result: Result<VolumeServerPb_ReadShardsResponse, PeerError>
    ) -> Outcome {
        // A failed call says nothing about the shards, whatever its status.
        result.mapError { StepError(.unreachable, $0.description) }.flatMap { response in
            if let failure = response.failures.first(where: { $0.index == index }) {
                let kind = StepError.Kind(message: failure.errorKind) ?? .unreachable
                return .failure(StepError(kind, "\(server): \(failure.error)"))
            }
            guard index < response.pages.count else {
                return .failure(StepError(.unreachable, "\(server) left out requested pages"))
            }
            return .success(response.pages[index])
        }
    }
}

extension VolumeServerPb_ReadShardsRequest {
    /// Checks the limits of the request, and decodes it.
    package func reads() throws(RPCError) -> [ShardRead] {
        guard let encoding = Encoding(bytes: encoding), encoding.isComplete,
            runs.count <= ShardRatio.totalLimit,
            runs.reduce(0, { $0 + Int($1.pageCount) }) <= ShardReadBatch.pageLimit,
            runs.allSatisfy({
                $0.firstPage <= encoding.shardSize && $0.number < (encoding.ratio?.total ?? 0)
            })
        else {
            throw RPCError(
                code: .invalidArgument,
                message: "volume \(volumeID): expected a complete encoding, and at most "
                    + "\(ShardReadBatch.pageLimit) pages of its shards in \(ShardRatio.totalLimit) runs"
            )
        }
        return runs.map {
            ShardRead(
                volume: volumeID, encoding: encoding, number: Int($0.number),
                firstPage: Int($0.firstPage), pageCount: Int($0.pageCount))
        }
    }
}

extension VolumeServerPb_ReadShardsResponse {
    /// Adds the outcome of the next run.
    package mutating func append(_ outcome: ShardReadBatch.Outcome) {
        switch outcome {
        case .success(let bytes): pages.append(bytes)
        case .failure(let error):
            var failure = Failure()
            failure.index = UInt32(pages.count)
            failure.error = error.description
            failure.errorKind = UInt32(error.kind.rawValue)
            failures.append(failure)
            pages.append([])
        }
    }
}
