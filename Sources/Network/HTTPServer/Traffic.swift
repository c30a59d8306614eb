public import Metrics
import Sockets

/// A snapshot of a server's statistics on completed and in-flight requests.
public struct Traffic: Sendable {
    /// Requests of one method that ended with one status.
    public struct Kind: Sendable, Hashable {
        /// The method, or `OTHER` for an uncommon one.
        public let method: String
        /// The status.
        public let status: Int
    }

    /// The number of requests by method and status.
    public internal(set) var requests: [Kind: UInt64] = [:]
    /// The latency until the response started, by method.
    public internal(set) var durations: [String: Durations] = [:]
    /// The number of in-flight requests by method.
    public internal(set) var underWay: [String: Int] = [:]

    /// Bytes of responses that have begun and are not sent yet.
    package internal(set) var unsentBytes: UInt64 = 0

    mutating func add(_ other: Traffic) {
        unsentBytes += other.unsentBytes
        requests.merge(other.requests) { $0 + $1 }
        underWay.merge(other.underWay) { $0 + $1 }
        for (method, more) in other.durations { durations[method, default: Durations()].add(more) }
    }
}

/// Collects the request statistics of one event loop, and is confined to that loop.
final class TrafficCounter {
    private var kinds: [(method: MethodCode, status: Int, count: UInt64)] = []
    /// The index in `kinds` of the last response, which usually matches the next one too.
    private var latest = 0
    private var durations = [Durations](
        repeating: Durations(), count: Int(MethodCode.other.rawValue) + 1)

    func count(_ method: MethodCode, _ status: Int, nanoseconds: UInt64) {
        durations[Int(method.rawValue)].add(nanoseconds: nanoseconds)
        if latest < kinds.count, kinds[latest].method == method, kinds[latest].status == status {
            kinds[latest].count += 1
        } else if let known = kinds.firstIndex(where: { $0.method == method && $0.status == status }
        ) {
            latest = known
            kinds[known].count += 1
        } else {
            latest = kinds.count
            kinds.append((method, status, 1))
        }
    }

    /// Returns the totals so far, plus the in-flight requests of `connections`.
    func traffic(_ connections: [ConnectionHandler]) -> Traffic {
        var traffic = Traffic()
        for (method, status, count) in kinds {
            traffic.requests[Traffic.Kind(method: method.label, status: status)] = count
        }
        for method in MethodCode.allCases where durations[Int(method.rawValue)].count > 0 {
            traffic.durations[method.label] = durations[Int(method.rawValue)]
            // Report zero instead of omitting a method that has been seen before.
            traffic.underWay[method.label] = 0
        }
        for connection in connections where connection.phase == .serving {
            traffic.underWay[connection.method.label, default: 0] += 1
        }
        traffic.unsentBytes = connections.reduce(0) {
            $0 + UInt64($1.connection.unsentBytes) + ($1.pump?.remainingBytes ?? 0)
        }
        return traffic
    }
}

extension MethodCode {
    fileprivate var label: String { known?.description ?? "OTHER" }
}
