import Model
import Platform

let day: UInt64 = 86_400
let gibibyte: UInt64 = 1 << 30

/// The hardware and the users of one seed.
struct Scenario {
    /// A directory's `-max`.
    enum Slots: Equatable {
        /// The default, which is raised on demand.
        case usual
        /// `-max=0`, which follows the free space.
        case automatic
        case fixed(Int)
    }

    struct Disk {
        let type: String
        let size: UInt64
        let slots: Slots
    }

    /// The uploads and deletes of one collection.
    struct Users {
        enum End: CaseIterable {
            case never
            /// Every file has the same chance to be deleted, and lives for `lifetime` on average.
            case atRandom
            /// Files are deleted when they reach `lifetime`.
            case byAge
            /// Files expire by a TTL on the assign.
            case volumeTTL
            /// Files expire by a TTL on the upload alone.
            case fileTTL
        }

        let name: String
        let replication: ReplicaPlacement
        let end: End
        let lifetime: UInt64
        /// The bytes of a file's record.
        let fileSize: UInt64
        var filesPerSecond: Double
        /// The chance that a step has a burst of uploads.
        var burstChance = 0.0
        var rule: CollectionRule

        var ttl: TimeToLive { end == .volumeTTL ? TimeToLive(minutes: lifetime / 60) : .none }
        var bucket: BucketName? { CollectionKind(name).bucketOfData }
        var isSlow: Bool { filesPerSecond * Double(day) <= 1 }
    }

    static let volumeSizeLimit: UInt64 = 30_000 << 20
    /// How many times the usual uploads a burst has.
    static let burst = 4.0

    var servers: [[Disk]] = []
    var users: [Users] = []
    let duration: UInt64
    let steps: Int
    let balances: Bool

    var stepSeconds: UInt64 { duration / UInt64(steps) }

    /// The default of the Helm chart: three servers with a disk of 100 GiB each.
    static let chart = [[Disk]](
        repeating: [Disk(type: "", size: 100 * gibibyte, slots: .usual)], count: 3)

    /// Draws a scenario; `duration` and `steps` are chosen too unless they are given.
    init(_ random: inout SeededGenerator, duration: UInt64? = nil, steps: Int = 200) {
        self.duration = duration ?? Self.draw(10 * day...3650 * day, &random)
        self.steps = steps
        balances = Int.random(in: 0..<4, using: &random) > 0
        servers =
            Int.random(in: 0..<5, using: &random) == 0 ? Self.chart : Self.drawServers(&random)
        let count = Int.random(in: 1...4, using: &random)
        let load = Double.random(in: 0.3...0.65, using: &random)
        let shares = (0..<count).map { _ in Double.random(in: 0.1...1, using: &random) }
        for (number, share) in shares.enumerated() {
            users.append(drawUsers("c\(number)", load: load * share / shares.reduce(0, +), &random))
        }
        guard self.duration >= 365 * day else { return }
        var slow = drawUsers("slow", load: 0, &random)
        slow.filesPerSecond = 1 / Double(day)
        slow.burstChance = 0
        slow.rule.quotaBytes = nil
        users.append(slow)
    }

    /// Ends every collection's life cycle in the object store.
    mutating func addTier() {
        for (index, rule) in users.map(\.rule).enumerated() {
            users[index].rule.tierAfterSeconds =
                (rule.encodeAfterSeconds ?? rule.moveAfterSeconds ?? 20 * stepSeconds) + 5
                * stepSeconds
        }
    }

    /// Turns every other collection into a bucket, whose rule lacks its replication at first.
    mutating func addBuckets() {
        for (index, old) in users.enumerated() where index.isMultiple(of: 2) {
            let name = "s3_bucket\(index)"
            var rule = CollectionRule(name: name)
            for field in CollectionRule.Field.allCases {
                if let value = old.rule[field] { try? rule.set(field, to: value) }
            }
            // The TTL must have no effect, and lifecycle rules delete the objects instead.
            rule.ttl = TimeToLive(minutes: old.lifetime / 60)
            // Smaller objects would be far more than the ten million that a bucket is tested with.
            let fileSize = max(old.fileSize, 256 << 10)
            users[index] = Users(
                name: name, replication: old.replication,
                end: [.volumeTTL, .fileTTL].contains(old.end) ? .byAge : old.end,
                lifetime: old.lifetime, fileSize: fileSize,
                filesPerSecond: old.filesPerSecond * Double(old.fileSize) / Double(fileSize),
                burstChance: old.burstChance, rule: rule)
        }
    }

    /// A pattern that would do everything to the names of buckets, if rules applied to them.
    var ruleForNames: CollectionRule {
        var rule = CollectionRule(name: "s3*")
        rule.quotaBytes = 1
        rule.encodeAfter = .seconds(1)
        rule.shards = ShardRatio(data: 4, parity: 2)
        rule.tierAfterSeconds = stepSeconds
        return rule
    }

    /// Returns the bytes that the disks of a type hold, apart from the room to vacuum.
    func capacity(of type: String) -> Double {
        servers.joined().filter { $0.type == type }.reduce(0) {
            let volume = min(Self.volumeSizeLimit, VacuumReserve.volumeSize(onDiskOf: $1.size))
            return $0 + Double($1.size) * 0.99 - Double(volume) * 1.5
        }
    }

    /// Returns a number whose logarithm is evenly distributed.
    private static func draw(_ range: ClosedRange<UInt64>, _ random: inout SeededGenerator)
        -> UInt64
    {
        var number = Double(range.lowerBound) * Double.random(in: 1..<2, using: &random)
        let doublings =
            (range.upperBound / range.lowerBound).bitWidth
            - (range.upperBound / range.lowerBound).leadingZeroBitCount
        for _ in 0..<Int.random(in: 0..<doublings, using: &random) { number *= 2 }
        return min(range.upperBound, UInt64(number))
    }

    private static func drawServers(_ random: inout SeededGenerator) -> [[Disk]] {
        let size = draw(100 * gibibyte...400 * gibibyte, &random)
        let hasSSD = Bool.random(using: &random)
        let ssdSize = draw(30 * gibibyte...150 * gibibyte, &random)
        let policy = Int.random(in: 0..<12, using: &random)
        func slots(_ size: UInt64) -> Slots {
            let volumes = size / min(volumeSizeLimit, VacuumReserve.volumeSize(onDiskOf: size))
            return switch policy {
            case 0: .fixed(Int(volumes))
            case 1, 2: .fixed(Int(volumes) * 20)
            case 3...5: .automatic
            default: .usual
            }
        }
        return (0..<Int.random(in: 3...6, using: &random)).map { _ in
            let count = Int.random(in: 0..<4, using: &random) == 0 ? 2 : 1
            let sizes = (0..<count).map { _ in
                UInt64(Double(size) * Double.random(in: 0.5...1, using: &random))
            }
            return sizes.map { Disk(type: "", size: $0, slots: slots($0)) }
                + (hasSSD ? [Disk(type: "ssd", size: ssdSize, slots: slots(ssdSize))] : [])
        }
    }

    /// Draws a collection whose live files take the share `load` of the hard disks.
    private func drawUsers(_ name: String, load: Double, _ random: inout SeededGenerator) -> Users {
        let end = Users.End.allCases.randomElement(using: &random) ?? .never
        let replication = ReplicaPlacement(
            stored: Int.random(in: 0..<3, using: &random) == 0 ? 0 : 1)
        let wanted = duration / UInt64.random(in: 3...6, using: &random)
        let lifetime = end == .never ? duration : TimeToLive(minutes: wanted / 60).seconds
        let fileSize = Self.draw(1024...(4 << 20), &random) & ~7
        let files = load * capacity(of: "") / Double((fileSize + 76) * UInt64(replication.copies))
        var rule = CollectionRule(name: name)
        // An age spans enough steps for the window of a volume to show.
        let age = max(20 * stepSeconds, wanted / UInt64.random(in: 2...3, using: &random))
        if capacity(of: "ssd") > 0, Int.random(in: 0..<4, using: &random) > 0 {
            rule.diskType = "ssd"
            rule.moveAfterSeconds = age
            rule.moveTo = ""
        }
        if Int.random(in: 0..<3, using: &random) == 0 {
            rule.encodeAfter = .seconds(age + age / 4)
            rule.shards = ShardRatio(data: 4, parity: 2)
        }
        if end != .never, Int.random(in: 0..<3, using: &random) == 0 {
            rule.quotaBytes = UInt64(files * Double(fileSize) * 1.25) + 1
        }
        var users = Users(
            name: name, replication: replication, end: end, lifetime: lifetime, fileSize: fileSize,
            filesPerSecond: files / Double(lifetime), rule: rule)
        if Bool.random(using: &random) {
            users.burstChance = 0.05
            users.filesPerSecond /= 1 + users.burstChance * (Self.burst - 1)
        }
        return users
    }
}
