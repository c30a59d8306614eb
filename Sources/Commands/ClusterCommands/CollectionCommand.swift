import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl
import WireMessages

/// `weed collection`: manages collections, which are named groups of volumes.
enum CollectionCommand {
    static let command = Command(
        "collection", "List or delete collections, and set their rules.",
        commands: [List.command, SetRuleCommand.command, RulesCommand.command, Delete.command]
    ).accepting(["get": RulesCommand.command])

    /// `weed collection list`.
    struct List: Runnable {
        static let command = Command(
            "list", "List collections with their file counts and sizes.",
            details: """
                weed collection list -o json

                The counts are those of each server's last heartbeat, so they lag by a few seconds. \
                Each chunk of a large file counts as a file. Volumes in SeaweedFS's shards add no \
                files or bytes until they are converted. Nor do unavailable volumes, for which the \
                command exits with 1.
                """, List.init)

        let admin: AdminFlags

        init(_ flags: FlagReader) { admin = AdminFlags(flags) }

        func run() throws {
            let found = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) in
                try await cluster.collections()
            }
            guard admin.format == .json else {
                var table = TextTable(
                    "COLLECTION", "VOLUMES#", "FILES#", "SIZE#", "GARBAGE#", "TOTAL SIZE#")
                for one in found {
                    table.add(
                        one.collection.isEmpty ? "(none)" : one.collection, "\(one.volumeCount)",
                        "\(one.fileCount)", Quantity.size(one.size),
                        Quantity.size(one.deletedByteCount), Quantity.size(one.physicalSize))
                }
                return Terminal.out(table.text)
            }
            var json = JSONWriter(pretty: true)
            json.array {
                for one in found {
                    $0.object {
                        $0.field("collection", one.collection)
                        $0.field("volumes", one.volumeCount)
                        $0.field("files", one.fileCount)
                        $0.field("bytes", one.size)
                        $0.field("garbageBytes", one.deletedByteCount)
                        $0.field("bytesOfAllCopies", one.physicalSize)
                    }
                }
            }
            Terminal.out(json.text)
        }
    }

    /// `weed collection delete`.
    struct Delete: Previewable {
        static let command = Command(
            "delete", "Delete a collection and all its files.",
            details: """
                weed collection delete pics

                Shows the number of files and asks for confirmation. Without a terminal, -yes is \
                required.
                """, DryRun.option(Delete.init))

        let admin: AdminFlags
        let isConfirmed: Bool
        let name: String

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags, isDestructive: true)
            isConfirmed = Confirmation.isGiven(flags)
            name = flags.argument("name", "Collection name.")
        }

        func check() throws {
            guard !name.isEmpty else {
                throw UsageError(
                    "the default collection cannot be deleted: use weed volume delete")
            }
        }

        func preview(_ preview: Preview) throws {
            let found = try volumes()
            try AdminSession.running(admin.masters) { try await $0.checkUnlocked() }
            for volume in found {
                preview.add(volume: volume.id) {
                    "would be deleted with collection \(name) (\(volume.contents))"
                }
            }
        }

        private func volumes() throws -> [ListedVolume] {
            let name = name
            let found = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) in
                let inventory = try await cluster.inventory(collection: name)
                // The leader deletes shards with their collection, even without a catalog row.
                Omissions.note(inventory.unserved.filter { !$0.isInShards }.omission)
                return await cluster.refreshed(inventory.all)
            }
            guard !found.isEmpty else {
                throw CommandFailure(
                    "there is no collection \(name); see `weed collection list`")
            }
            return found
        }

        func run() throws {
            let name = name
            let found = try volumes()
            let counted = found.filter { !$0.replicas.isEmpty }
            let files = counted.reduce(0) { $0 + $1.files }
            let bytes = counted.reduce(0) { $0 + $1.info.size }
            let summary =
                "collection \(name): \(Quantity.count(found.count, "volume")), "
                + "\(Quantity.count(files, "file")), \(Quantity.size(bytes))" + found.uncounted
            try Confirmation.ask(summary, isGiven: isConfirmed)
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                @Sendable func delete() async throws(CommandFailure) {
                    _ = try await cluster.ask(
                        MasterPb_Seaweed.collectionDelete, .with { $0.name = name },
                        within: .seconds(600))
                }
                guard try await cluster.catalogAccess() != .absent else {
                    return try await cluster.exclusively("weed collection delete", delete)
                }
                try await cluster.checkUnlocked()
                try await delete()
            }
            if found.contains(where: \.isTiered) {
                Terminal.error("weed: \(TierFolder.pruneAdvice)")
            }
            guard admin.format == .json else { return Terminal.out("\(summary): deleted") }
            var json = JSONWriter(pretty: true)
            json.object {
                $0.field("collection", name)
                $0.field("volumes", found.count)
                $0.field("files", files)
                $0.field("bytes", bytes)
                if counted.count < found.count {
                    $0.field("uncountedVolumes", found.count - counted.count)
                }
                $0.field("result", "deleted")
            }
            Terminal.out(json.text)
        }
    }
}

extension AdminSession {
    fileprivate func collections() async throws(CommandFailure) -> [MasterPb_CollectionStatistics] {
        var all = try await ask(MasterPb_Seaweed.collectionStatistics, .init()).collections
        // The leader's figures cover only the volumes that are served.
        let inventory = try await inventory()
        let lost = inventory.volumes.filter(\.replicas.isEmpty).map(\.name)
        if !lost.isEmpty {
            Omissions.note(
                "the files of volume \(lost.map(\.id).ranges) are not counted, because no current "
                    + "replica is connected: see `weed status`")
        }
        for name in (lost + inventory.unserved.map(\.name)).map(\.collection) {
            let index = all.firstIndex { $0.collection.isExactly(name) } ?? all.endIndex
            if index == all.endIndex { all.append(.with { $0.collection = name }) }
            all[index].volumeCount += 1
        }
        return all.sorted { $0.collection < $1.collection }
    }
}
