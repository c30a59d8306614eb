package import Cluster

/// The connected servers, indexed by key and by address.
///
/// Copying a ``ServerNode`` retains about thirty references. Code that runs per replica or per
/// request therefore reads ``values`` in place, using ``index(forKey:)``.
package struct ServerTable {
    /// The servers, unordered.
    package internal(set) var values: [ServerNode] = []
    private var indexes: [ServerKey: Int] = [:]
    private var addresses: [String: [ServerKey]] = [:]

    package var count: Int { values.count }
    package var isEmpty: Bool { values.isEmpty }

    func index(forKey key: ServerKey) -> Int? { indexes[key] }

    package subscript(key: ServerKey) -> ServerNode? { indexes[key].map { values[$0] } }

    /// The keys of the servers at an address.
    package func keys(at url: String) -> [ServerKey] { addresses[url] ?? [] }

    /// Moves a server from its `old` address to its current one in the address index, if they
    /// differ.
    mutating func noteAddress(of key: ServerKey, was old: String) {
        guard let url = indexes[key].map({ values[$0].url }), url != old else { return }
        forget(key, at: old)
        addresses[url, default: []].append(key)
    }

    private mutating func forget(_ key: ServerKey, at url: String) {
        let rest = keys(at: url).filter { $0 != key }
        addresses[url] = rest.isEmpty ? nil : rest
    }

    func key(on connection: ConnectionID) -> ServerKey? {
        values.indices.first { values[$0].link.connection == connection }.map { values[$0].key }
    }

    mutating func add(_ server: ServerNode) {
        indexes[server.key] = values.count
        addresses[server.url, default: []].append(server.key)
        values.append(server)
    }

    mutating func remove(_ key: ServerKey) -> ServerNode? {
        guard let index = indexes.removeValue(forKey: key) else { return nil }
        values.swapAt(index, values.count - 1)
        let server = values.removeLast()
        forget(key, at: server.url)
        if index < values.count { indexes[values[index].key] = index }
        return server
    }
}

/// The servers of one volume; up to three are stored inline, without an allocation.
package struct ServerList: RandomAccessCollection, Equatable, Sendable {
    private enum Storage: Equatable {
        /// Each field holds a key plus one, or zero if unused.
        case few(UInt32, UInt32, UInt32)
        case many([ServerKey])
    }

    private let storage: Storage

    package init(_ keys: [ServerKey] = []) {
        guard keys.count <= 3, keys.allSatisfy({ (0..<Int(UInt32.max)).contains($0) }) else {
            storage = .many(keys)
            return
        }
        func field(_ index: Int) -> UInt32 { index < keys.count ? UInt32(keys[index] + 1) : 0 }
        storage = .few(field(0), field(1), field(2))
    }

    package var startIndex: Int { 0 }

    package var endIndex: Int {
        switch storage {
        case .few(let first, let second, let third):
            third > 0 ? 3 : second > 0 ? 2 : first > 0 ? 1 : 0
        case .many(let keys): keys.count
        }
    }

    package subscript(index: Int) -> ServerKey {
        switch storage {
        case .few(let first, let second, let third):
            Int(index == 0 ? first : index == 1 ? second : third) - 1
        case .many(let keys): keys[index]
        }
    }
}
