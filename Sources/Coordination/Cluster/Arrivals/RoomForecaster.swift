import Allocation
import Model
import ReplicaControl

/// Estimates whether arriving volumes fit once the rules have moved, encoded or tiered them.
///
/// The initializer copies what it needs of the leader's state, so that ``forecast()`` runs without
/// that state's lock.
struct RoomForecaster: Sendable {
    /// What a server has left on one disk type.
    private struct Place {
        let location: Location
        var bytes: UInt64
        /// `nil` if the server adds slots as it needs them.
        var slots: Int?
        /// The current ``VacuumReserve/replica`` of each file system whose reserve grows with its
        /// volumes.
        let reserves: [UInt64]
    }

    /// The room that all arriving volumes need on one disk type.
    private struct Need {
        var bytes = 0.0
        var slots = 0.0
        /// The total size of the plain volumes, counting one replica of each, by replication
        /// setting.
        var plain: [ReplicaPlacement: Double] = [:]
        /// The largest volume that arrives here, and its replication setting.
        var largest: (volume: ArrivingVolume, replication: ReplicaPlacement)?
        /// The temporary room for a step: the size of all full replicas of the largest volume that
        /// will be encoded or tiered.
        var transit = 0.0
        /// Why a step will not run for one of the volumes.
        var obstacle: String?
    }

    private let settings: ArrivalSettings
    private var places: [String: [ServerKey: Place]] = [:]
    private var volumes: [ArrivingVolume]
    /// Whether steps of other volumes may yet free room, which the estimate does not count on.
    private let areStepsRunning: Bool

    init(
        _ planner: Planner<some ClusterMap>, for listed: [ArrivingVolume],
        _ settings: ArrivalSettings
    ) {
        self.settings = settings
        volumes = listed
        areStepsRunning = !planner.scheduler.runningSteps.isEmpty
        let map = planner.map
        for (type, servers) in settings.servers {
            for server in servers {
                let room = Room(of: server, diskType: type, map)
                let reserves = room.fileSystems.compactMap { $0.reserve?.replica }
                let slots = map.capacity(of: server.key, diskType: type).freeVolumes
                places[type, default: [:]][server.key] = Place(
                    location: server.location, bytes: room.usableBytes,
                    slots: map.mayAddSlots(on: server.key, diskType: type) ? nil : max(0, slots),
                    reserves: reserves)
            }
        }
        // A volume that is partly here, or has yet to take its step, counts with its final size.
        // The room of its present replicas is therefore added back.
        let ids = Set(listed.map(\.id))
        volumes += planner.scheduler.arrivals.entries.map(\.volume).filter {
            !ids.contains($0.id) && ReplicaSet($0.id, in: map)?.isEncoded == false
        }
        for volume in volumes where map.catalog[volume.id] != nil {
            for member in ReplicaSet(volume.id, in: map)?.members ?? [] {
                // The cap of 64 TiB keeps an absurd reported size from overflowing the sum.
                places[member.diskType]?[member.server.key]?.bytes += min(member.localSize, 1 << 46)
                guard ReplicaNeeds.takesSlot(in: volume.collection) else { continue }
                places[member.diskType]?[member.server.key]?.slots? += 1
            }
        }
    }

    func forecast() -> RoomForecast {
        var forecast = RoomForecast()
        var needs: [String: Need] = [:]
        let available = places.mapValues { $0.values.reduce(0) { $0 + Double($1.bytes) } }
        let all = volumes.map { (volume: $0, destination: Destination(of: $0, settings)) }
        func canOverflow(_ destination: Destination) -> Bool {
            destination.form == .plain
                && (destination.overflowType != nil || destination.overflowsToTier)
        }
        // Volumes that can leave a filling disk early come last, and get the room that the others
        // leave.
        for (volume, destination) in all.filter({ !canOverflow($0.destination) })
            + all.filter({ canOverflow($0.destination) })
        {
            if destination.hasStep { forecast.withSteps.insert(volume.id) }
            var type = destination.diskType
            var form = destination.form
            let size = Double(volume.replicaSize) * Double(destination.replication.copies)
            func isFull() -> Bool { (needs[type]?.bytes ?? 0) + size > (available[type] ?? 0) }
            if canOverflow(destination) {
                if isFull() { type = destination.overflowType ?? type }
                if isFull(), destination.overflowsToTier { form = .tiered }
            }
            Self.add(volume, as: form, destination, to: &needs[type, default: Need()])
        }
        let shortages = needs.sorted { $0.key < $1.key }.compactMap { type, need in
            shortage(of: need, on: Array((places[type] ?? [:]).values)).map {
                (text: "on \(DiskTypeName.shown(type)), \($0.text)", isCertain: $0.isCertain)
            }
        }
        forecast.shortage = shortages.map(\.text).listed(4, separator: "; ")
        forecast.isCertain = !areStepsRunning && shortages.contains(where: \.isCertain)
        return forecast
    }

    /// Adds the room that one volume needs in its final form.
    private static func add(
        _ volume: ArrivingVolume, as form: Destination.Form, _ destination: Destination,
        to need: inout Need
    ) {
        let copies = destination.replication.copies
        let arriving = Double(volume.replicaSize) * Double(copies)
        let compacted = Footprint(bytes: volume.liveBytes, files: volume.files)
        switch form {
        case .plain:
            need.bytes += arriving
            if ReplicaNeeds.takesSlot(in: volume.collection) { need.slots += Double(copies) }
            need.plain[destination.replication, default: 0] += Double(volume.replicaSize)
        case .encoded(let ratio):
            need.bytes += Double(
                compacted.encoded(ratio, copies: max(copies, ThinSetting.usualCopies.lowerBound)))
            need.slots += Double(ratio.total) / Double(ratio.data)
        case .tiered: need.bytes += Double(compacted.thin) * Double(copies)
        }
        if form != .plain { need.transit = max(need.transit, arriving) }
        if volume.replicaSize >= (need.largest?.volume.replicaSize ?? 0) {
            need.largest = (volume, destination.replication)
        }
        need.obstacle = need.obstacle ?? destination.obstacle
    }

    /// Returns the first reason why the servers of one disk type cannot meet a need, or `nil` if
    /// they can.
    ///
    /// `isCertain` is true if the total room, its distribution or the slots fall short. It is false
    /// for too few connected servers, and for too little room for the largest volume or for the
    /// steps.
    private func shortage(of need: Need, on places: [Place]) -> (text: String, isCertain: Bool)? {
        guard let (largest, setting) = need.largest else { return nil }
        // The cap of 2^62 keeps the conversion to an integer from trapping.
        func size(_ bytes: Double) -> String { Quantity.size(UInt64(min(bytes, 0x1p62))) }
        // A server counts as one byte of room if it has `bytes` free, so the result says whether
        // such servers are in enough places.
        func canPlace(_ replication: ReplicaPlacement, bytes: UInt64) -> Bool {
            Spread.bytes(replication, on: places.map { ($0.location, $0.bytes >= bytes ? 1 : 0) })
                > 0
        }
        let settings = need.plain.keys.sorted { $0.stored < $1.stored } + [setting]
        if let setting = settings.first(where: { !canPlace($0, bytes: 0) }) {
            return (
                "too few servers, racks or data centers are connected for replication \(setting)",
                false
            )
        }
        let remedy =
            need.obstacle
            ?? "add disks or servers, or choose fewer replicas or an earlier encode or tiering"
        let available = places.reduce(0) { $0 + Double($1.bytes) }
        let totals = "the volumes need \(size(need.bytes)), and \(size(available)) is free"
        guard need.bytes <= available else { return ("\(totals): \(remedy)", true) }
        for setting in settings {
            let bytes = need.plain[setting] ?? 0
            let limit = Double(Spread.bytes(setting, on: places.map { ($0.location, $0.bytes) }))
            guard bytes > limit else { continue }
            return (
                "\(size(bytes)) of files need replication \(setting), and the servers' free space "
                    + "is so uneven that it holds \(size(limit)): \(remedy)", true
            )
        }
        let slots = places.compactMap(\.slots)
        let free = slots.reduce(0, +)
        if slots.count == places.count, need.slots > Double(free) {
            return (
                "the volumes need \(Quantity.count(Int(need.slots.rounded(.up)), "slot")), "
                    + "and the servers have \(free) free: raise their -max", true
            )
        }
        guard canPlace(setting, bytes: largest.replicaSize) else {
            return (
                "too few servers have \(Quantity.size(largest.replicaSize)) free for volume \(largest.id): "
                    + "add disks or servers", false
            )
        }
        // Each vacuum reserve will grow to the size of the largest replica, and this sums that
        // growth.
        let reserves = places.flatMap(\.reserves).reduce(0) {
            $0 + Double(largest.replicaSize - min(largest.replicaSize, $1))
        }
        guard need.bytes + need.transit + reserves <= available else {
            return (
                "\(totals), which leaves too little to encode and vacuum them: \(remedy)", false
            )
        }
        return nil
    }
}
