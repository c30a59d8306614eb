package import Model

/// A group of servers that fail together, from the smallest to the largest.
package enum FailureUnit: String, Sendable, CaseIterable {
    case server, host, rack
    case dataCenter = "data center"
}

/// How many servers, hosts, racks or data centers data can lose at once, whichever they are.
///
/// Health, repair, balancing, drains and listings all take their numbers from this type.
package struct Protection: Sendable, Hashable, CustomStringConvertible {
    /// A number of losses for each ``FailureUnit``.
    package struct Losses: Sendable, Hashable, Codable {
        package let servers, hosts, racks, dataCenters: Int

        init(_ count: (FailureUnit) -> Int) {
            servers = count(.server)
            hosts = count(.host)
            racks = count(.rack)
            dataCenters = count(.dataCenter)
        }

        package subscript(unit: FailureUnit) -> Int {
            switch unit {
            case .server: servers
            case .host: hosts
            case .rack: racks
            case .dataCenter: dataCenters
            }
        }

    }

    /// The losses after which every file can be read.
    package let reads: Losses
    /// The losses after which files can also be overwritten and deleted.
    package let changes: Losses

    package var servers: Int { reads.servers }
    package var hosts: Int { reads.hosts }
    package var racks: Int { reads.racks }
    package var dataCenters: Int { reads.dataCenters }

    /// Predicts the protection of replicas that are spread evenly over a number of hosts.
    package init(of setting: ReplicaPlacement, hosts: Int) {
        let copies = setting.copies
        self.init(needed: 1, quorum: setting.writeQuorum) { unit in
            let largest: Int
            switch unit {
            case .host: return Protection.shares(of: copies, over: hosts)
            case .server: largest = 1
            case .rack: largest = Int(setting.sameRack) + 1
            case .dataCenter: largest = copies - Int(setting.otherDataCenters)
            }
            return [largest] + repeatElement(1, count: copies - largest)
        }
    }

    /// Computes the protection of data that consists of pieces, which are replicas or shards.
    ///
    /// Reads need `needed` pieces, and changes need `quorum`, or the same if that is `nil`. `sizes`
    /// returns how many pieces each server, host, rack or data center holds.
    package init(needed: Int, quorum: Int?, _ sizes: (FailureUnit) -> [Int]) {
        func losses(keeping count: Int) -> Losses {
            Losses { unit in
                let sizes = sizes(unit)
                return Protection.losses(among: sizes, spare: sizes.reduce(0, +) - count)
            }
        }
        let reads = losses(keeping: needed)
        self.reads = reads
        changes = quorum.map(losses) ?? reads
    }

    /// Creates the protection of data that needs two parts, such as shards and their thin replicas.
    package init(weakerOf one: Protection, _ other: Protection) {
        reads = Losses { min(one.reads[$0], other.reads[$0]) }
        changes = Losses { min(one.changes[$0], other.changes[$0]) }
    }

    /// Creates the protection of a bucket, whose changes need only its names, since data can go elsewhere.
    package init(data: Protection, names: Protection) {
        reads = Losses { min(data.reads[$0], names.reads[$0]) }
        changes = Losses { min(data.reads[$0], names.changes[$0]) }
    }

    /// Returns the sizes of the groups if `total` pieces are spread evenly over `count` groups.
    private static func shares(of total: Int, over count: Int) -> [Int] {
        (0..<min(count, total)).map { (total + count - 1 - $0) / count }
    }

    /// Returns how many of the largest groups together have no more than the `spare` pieces.
    private static func losses(among sizes: [Int], spare: Int) -> Int {
        var left = spare
        return sizes.sorted(by: >).count { size in
            left -= size
            return left >= 0
        }
    }

    /// Returns the losses that shards survive if they are spread evenly over `count` groups.
    package static func limit(of ratio: ShardRatio, over count: Int) -> Int {
        losses(among: shares(of: ratio.total, over: count), spare: ratio.parity)
    }

    package func survivesLoss(of domain: FailureDomain) -> Bool {
        switch domain {
        case .server: servers > 0
        case .rack: racks > 0
        case .dataCenter: dataCenters > 0
        }
    }

    /// The units of which the loss of a single one stops changes, but not reads.
    package var readOnlyLosses: [FailureUnit] {
        FailureUnit.allCases.filter { reads[$0] > 0 && changes[$0] == 0 }
    }

    /// The losses that are survived, as in `2 servers or 1 rack (reads only)`.
    package var description: String {
        guard servers > 0 else { return "no server" }
        let limited = readOnlyLosses
        var remarks: [String] = []
        if hosts < servers || limited.first == .host {
            remarks.append(hosts == 0 ? "no host" : Quantity.count(hosts, "host"))
        }
        if limited.contains(.server) || limited.contains(.host) { remarks.append("reads only") }
        var text = Quantity.count(servers, "server")
        if !remarks.isEmpty { text += " (\(remarks.joined(separator: ", ")))" }
        for unit in [FailureUnit.rack, .dataCenter] where reads[unit] > 0 {
            text += " or \(Quantity.count(reads[unit], unit.rawValue))"
            if limited.contains(unit) { text += " (reads only)" }
        }
        return text
    }

    /// A remark for the case that changes survive some losses, but fewer than ``description`` names
    /// for reads.
    package var limitOfChanges: String? {
        let units = FailureUnit.allCases.filter {
            changes[$0] > 0 && changes[$0] < reads[$0]
                && ($0 != .host || changes.hosts < changes.servers)
        }
        guard !units.isEmpty else { return nil }
        return "changes stop beyond "
            + units.map { Quantity.count(changes[$0], $0.rawValue) }.joined(separator: " or ")
    }
}

extension Protection: Codable {
    private enum Key: CodingKey { case withChanges }

    package init(from decoder: any Decoder) throws {
        reads = try Losses(from: decoder)
        changes = try decoder.container(keyedBy: Key.self).decode(Losses.self, forKey: .withChanges)
    }

    package func encode(to encoder: any Encoder) throws {
        try reads.encode(to: encoder)
        var fields = encoder.container(keyedBy: Key.self)
        try fields.encode(changes, forKey: .withChanges)
    }
}
