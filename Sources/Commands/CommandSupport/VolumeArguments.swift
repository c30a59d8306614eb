package import AdminClient
package import ClusterClient
package import Flags
package import Model

/// The volume ids of a command, given as arguments (`3 5-7`) or as `-volumeId=3,5-7`.
package struct VolumeArguments: Sendable {
    /// The maximum number of volumes in one command.
    package static let limit = 100_000
    package static let collectionHelp = "Only this collection; empty for the default collection."

    private var flag: String?
    private var words: [String] = []

    /// Reads `-volumeId`; `all` is the value with which SeaweedFS's command selects every volume.
    package init(flag flags: FlagReader, all: String? = nil) {
        flags.lists("volumeId")
        flag = flags.optional(
            "volumeId", "Volume ids or ranges, such as 3,5-7, in place of <volumes>.")
        if flag == all { flag = nil }
    }

    /// Reads the flag and the arguments of an admin command, so other flags must be read first.
    ///
    /// `WEED_VOLUMEID` is ignored, because it may have been set for a backup.
    package init(_ flags: FlagReader, isRequired: Bool) {
        self = flags.commandLineOnly { VolumeArguments(flag: $0) }
        readArguments(flags, isRequired: isRequired)
    }

    /// Consumes the positional arguments that satisfy `isVolume`, after all flags have been read.
    package mutating func readArguments(
        _ flags: FlagReader, isRequired: Bool = false,
        where isVolume: (String) -> Bool = { _ in true }
    ) {
        words = flags.arguments(
            "volumes", isRequired: isRequired && flag == nil,
            "Volume ids or ranges, such as 3 or 3-7.", where: isVolume)
        // Like the rest of the command line, arguments override the environment.
        if !words.isEmpty, !flags.commandLineFlags.contains("volumeid") { flag = nil }
    }

    /// Whether an argument has the form of an id or a range, unlike a file id or most paths.
    package static func isNumeric(_ word: String) -> Bool {
        !word.isEmpty && word.allSatisfy { $0.isNumber || $0 == "-" }
    }

    /// Returns the ids in ascending order, or throws if one is invalid or below `lowest`.
    package func ids(lowest: VolumeID = 1) throws(UsageError) -> [VolumeID] {
        if let flag, (try? FileID(flag)) != nil {
            throw UsageError("-volumeId=\(flag) is a file id; its volume id is before the comma")
        }
        let listed = flag?.split(separator: ",", omittingEmptySubsequences: false) ?? []
        var ids: Set<VolumeID> = []
        for (index, word) in (words + listed.map { String($0.drop { $0 == " " }) }).enumerated() {
            let ends = word.split(separator: "-", omittingEmptySubsequences: false)
                .map { VolumeID($0) }
            guard ends.count <= 2, let first = ends[0], let last = ends[ends.count - 1],
                first >= lowest, first <= last
            else {
                let source = index < words.count ? "" : "-volumeId: "
                throw UsageError(
                    "\(source)\"\(word)\" is not a volume id or range, such as 3 or 3-7")
            }
            guard Int(last - first) + ids.count < VolumeArguments.limit else {
                throw UsageError("at most \(VolumeArguments.limit) volumes can be given at once")
            }
            ids.formUnion(first...last)
        }
        return ids.sorted()
    }
}

/// The volumes of an admin command that works on ids, named directly or by their collection.
package struct ClusterVolumes: Sendable {
    package let collection: String?
    private let numbers: VolumeArguments

    /// Consumes the remaining positional arguments, so other flags must be read first.
    ///
    /// `WEED_COLLECTION` is ignored, because it may have been set for uploads.
    package init(_ flags: FlagReader, isRequired: Bool = true) {
        let collection = flags.commandLineOnly {
            $0.optional("collection", as: String.self, VolumeArguments.collectionHelp)
        }
        self.collection = collection
        numbers = VolumeArguments(flags, isRequired: isRequired && collection == nil)
    }

    package init(collection: String?, numbers: VolumeArguments) {
        self.collection = collection
        self.numbers = numbers
    }

    package func check() throws { _ = try numbers.ids() }

    /// Like ``check()``, for a command that gives up data.
    ///
    /// An empty shell variable in place of the ids must not select the whole collection.
    package func checkNamedByID() throws {
        guard try numbers.ids().isEmpty, collection != nil else { return }
        throw UsageError(
            "name the volumes by id: here -collection only checks that they belong to it")
    }

    /// Returns whether any volume is named by id, or throws if the selection is invalid.
    package func namesIDs() throws -> Bool { try !numbers.ids().isEmpty }

    /// Returns whether nothing is selected, or throws if the selection is invalid.
    package func isEmpty() throws -> Bool { try numbers.ids().isEmpty && collection == nil }

    /// Returns the selected ids, which are empty only if nothing is selected.
    ///
    /// A collection's volumes in SeaweedFS's shards become ``Omissions``, unless they are
    /// named or `includingUnconverted` is set. The collection of a bucket's data selects its names
    /// too, unless `includingNames` is off.
    package func ids(
        in cluster: AdminSession, includingUnconverted: Bool = false, includingNames: Bool = true
    ) async throws -> [VolumeID] {
        let named = try numbers.ids()
        guard let collection else { return named }
        let inventory =
            includingNames
            ? try await cluster.inventory(includingNamesOf: collection, named, isExhaustive: true)
            : try await cluster.inventory(collection: collection, named, isExhaustive: true)
        if let gap = inventory.undescribed { throw CommandFailure(gap) }
        let skipped = includingUnconverted || !named.isEmpty ? [] : inventory.unconverted
        Omissions.note(unconverted: skipped)
        Omissions.note(inventory.gap)
        let found = (skipped.isEmpty ? inventory.all : inventory.volumes).map(\.id)
        if found.isEmpty, !skipped.isEmpty || inventory.gap != nil {
            throw CommandFailure("no other volume is selected")
        }
        let missing = Array(Set(named).subtracting(found))
        guard missing.isEmpty, !found.isEmpty else {
            throw CommandFailure(
                "collection \(collection.debugDescription) has no "
                    + "\(missing.isEmpty ? "volumes" : "volume \(missing.ranges)"); see `weed volume list`"
            )
        }
        return found
    }

    /// Like ``ids(in:includingUnconverted:includingNames:)``, for a command without a session.
    package func ids(
        _ masters: MasterList, includingUnconverted: Bool = false, includingNames: Bool = true
    ) throws -> [VolumeID] {
        guard collection != nil else { return try numbers.ids() }
        return try AdminSession.running(masters) {
            try await ids(
                in: $0, includingUnconverted: includingUnconverted, includingNames: includingNames)
        }
    }
}
