import Model
import Wire

/// Why a volume takes no new files.
enum UnwritableReason: Sendable, Hashable, CustomStringConvertible {
    case readOnly(server: String, why: String)
    case full(size: UInt64, limit: UInt64)
    case missingCopies(have: [String], want: Int)
    case oldCopies(of: VolumeID, on: [String])
    case extraCopies(have: [String], want: Int, leftOut: [String])
    case twiceOnServer(server: String, directories: [UInt32])
    case vacuuming
    case copiesDiffer(one: String, other: String)
    case idNotAccepted
    case retiring
    case moving

    var description: String {
        switch self {
        case .readOnly(let server, let why): "read-only on \(server): \(why)"
        case .full(let size, let limit): "full: \(size) bytes, the limit is \(limit)"
        case .missingCopies(let have, let want):
            "\(have.count) of \(want) replicas connected: on \(have.joined(separator: ", "))"
        case .oldCopies(let id, let urls):
            "only stale replicas are connected, on \(urls.joined(separator: ", ")): start a "
                + "server that has a current replica; if none is left, promote a stale one with "
                + "/vol/accept?volumeId=\(id)&node=\(urls[0])"
        case .extraCopies(let have, let want, let leftOut):
            "\(have.count) replicas instead of \(want): on \(have.joined(separator: ", ")); "
                + leftOut.map {
                    "\($0) connected later with different files and is excluded from lookups; "
                }
                .joined() + "keep all until the master logs which one has no unique files"
        case .twiceOnServer(let server, let directories):
            "\(server) has it in directories "
                + directories.map { "\($0)" }.joined(separator: " and ")
                + ": move one out of its directory but keep it, as it may have files that the other lacks"
        case .vacuuming: "being vacuumed"
        case .copiesDiffer(let one, let other): "replicas differ: \(one), but \(other)"
        case .idNotAccepted: "its id is too far above the cluster's largest volume id"
        case .moving: "switching over to another server"
        case .retiring: "empty for longer than its TTL: pending deletion"
        }
    }
}

extension Topology {
    /// Why a volume takes no new files.
    func reason(_ entry: VolumeEntry, _ copies: [VolumeInfo]) -> UnwritableReason? {
        guard let first = copies.first else { return nil }
        if entry.id > acceptedVolumeID { return .idNotAccepted }
        if entry.isVacuuming { return .vacuuming }
        if entry.isRetiring { return .retiring }
        if entry.move == .switching { return .moving }
        if isOld(entry) {
            return .oldCopies(of: entry.id, on: entry.holders.compactMap { servers[$0]?.url })
        }
        for (key, copy) in zip(entry.holders, copies) {
            if let why = copy.readOnlyReason {
                return .readOnly(server: servers[key]?.url ?? "", why: why)
            }
        }
        let size = copies.map(\.size).max() ?? 0
        if size >= volumeSizeLimit { return .full(size: size, limit: volumeSizeLimit) }
        for (key, copy) in zip(entry.holders, copies) where LayoutKey(copy) != LayoutKey(first) {
            let urls = (servers[entry.holders[0]]?.url ?? "", servers[key]?.url ?? "")
            return .copiesDiffer(
                one: "\(LayoutKey(first)) on \(urls.0)", other: "\(LayoutKey(copy)) on \(urls.1)")
        }
        for key in entry.holders {
            guard let server = servers[key], let places = server.doubles[entry.id] else { continue }
            return .twiceOnServer(server: server.url, directories: places)
        }
        let want = first.replication.copies
        if copies.count == want { return nil }
        let urls = entry.holders.compactMap { servers[$0]?.url }
        if copies.count < want { return .missingCopies(have: urls, want: want) }
        let shown = shownHolders(entry)
        let leftOut = entry.holders.filter { !shown.contains($0) }.compactMap { servers[$0]?.url }
        return .extraCopies(have: urls, want: want, leftOut: leftOut)
    }
}
