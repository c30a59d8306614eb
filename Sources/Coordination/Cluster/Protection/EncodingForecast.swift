import Allocation
package import Model
import ReplicaControl

/// Predicts which protection a volume gives up by an encode, and which losses will then leave only
/// reads.
package struct EncodingForecast {
    /// The protection of the volume's full replicas.
    let before: Protection
    let placement: ShardPlacement
    /// The replication setting of the thin replicas.
    let setting: ReplicaPlacement

    /// The warning for the operator, or `nil` if there is nothing to say.
    var warning: String? {
        let shards = placement.protection
        let after = Protection(weakerOf: shards, Protection(of: setting, hosts: count(of: .host)))
        var parts: [String] = []
        if let unit = FailureUnit.allCases.first(where: {
            before.reads[$0] > 0 && shards.reads[$0] == 0
        }) {
            parts.append(
                "\(placement.ratio) shards give up surviving the loss of a \(unit.rawValue): "
                    + advice(toSurvive: unit))
        }
        if case let units = after.readOnlyLosses.filter({ $0 != .server }), !units.isEmpty {
            parts.append(
                "the loss of a \(units.map(\.rawValue).joined(separator: " or ")) will leave reads "
                    + "only, because overwrites and deletes need two thin replicas")
        }
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }

    /// Returns how many hosts, racks or other groups hold shards.
    private func count(of unit: FailureUnit) -> Int {
        Set(placement.holders.map { $0.groups[unit] }).count
    }

    private func advice(toSurvive unit: FailureUnit) -> String {
        guard unit == .host else {
            return "use -survive=\(unit == .rack ? FailureDomain.rack : .dataCenter)"
        }
        let ratio = Self.ratio(survivingOneOf: count(of: .host), otherThan: placement.ratio)
        return (ratio.map { "use -shards=\($0), or " } ?? "") + "add hosts with room"
    }

    /// Returns the most economical of the usual ratios that survives the loss of one of `hosts`.
    package static func ratio(survivingOneOf hosts: Int, otherThan present: ShardRatio)
        -> ShardRatio?
    {
        // If the present ratio could survive on so many hosts, they lack room, and another ratio
        // would not help.
        guard Protection.limit(of: present, over: hosts) == 0 else { return nil }
        return [.standard, ShardRatio(data: 4, parity: 2), ShardRatio(data: 3, parity: 3)]
            .compactMap(\.self).first { Protection.limit(of: $0, over: hosts) > 0 }
    }

    /// Returns the warning for volumes that a rule will encode on `servers`, whatever room they have.
    package static func warning(
        encoding replication: ReplicaPlacement, as ratio: ShardRatio, on servers: [ConnectedServer]
    ) -> String? {
        let row = VolumeRow(
            VolumeInfo(id: 0, replication: replication), stage: .established, mode: .epochs)
        // Shards stay in their volume's data center if they can, so each data center is tried as
        // that one.
        for center in Set(servers.map(\.groups.dataCenter)).sorted() {
            let candidates = servers.map {
                ShardPlacement.Candidate(
                    server: $0, room: ratio.total, fill: 0,
                    isRemote: replication.otherDataCenters == 0 && $0.groups.dataCenter != center)
            }
            var placement = ShardPlacement(ratio, FailureDomain(replication))
            _ = placement.place(Array(0..<ratio.total), on: candidates)
            // An encode that cannot keep the placement rule is refused, so it gives up nothing.
            guard placement.keepsRule else { continue }
            let near = candidates.filter { !$0.isRemote }.map(\.server)
            let holders = servers.filter { server in
                placement.holders.contains { $0.key == server.key }
            }
            let setting = ThinSetting(row, shards: placement.protection, domain: placement.domain)
                .best(members: [], others: holders.map(\.location))
            let forecast = EncodingForecast(
                before: Protection(of: replication, hosts: Set(near.map(\.groups.host)).count),
                placement: placement, setting: setting ?? replication)
            if let warning = forecast.warning { return warning }
        }
        return nil
    }
}
