import ClusterClient
import Model

/// The state and size of one numbered backup (a ``Generation``), for `weed restore -list`.
package struct GenerationSummary: Sendable {
    /// How complete a generation is; `weed restore -list` prints the raw values.
    package enum State: String, Sendable {
        /// Every volume of the run has a complete backup.
        case complete = "complete"
        /// The generation was complete, but some of its volumes have since been pruned.
        case pruned = "pruned"
        /// The run missed volumes or files, or backup files are missing.
        case incomplete = "incomplete"
        /// The run is in progress or was interrupted.
        case unfinished = "unfinished"
    }

    package let generation: Generation
    /// The number of volumes with a complete backup.
    package private(set) var whole = 0
    /// The number of volumes whose backup is partial or missing.
    package private(set) var incomplete = 0
    /// The number of volumes whose backup was pruned later.
    package private(set) var pruned = 0
    package private(set) var bytes: UInt64 = 0
    private let hasGap: Bool

    package var volumes: Int { whole + incomplete + pruned }

    package var state: State {
        if generation.finished == nil { return .unfinished }
        return incomplete > 0 || hasGap ? .incomplete : pruned > 0 ? .pruned : .complete
    }

    /// Summarizes the generations that have volumes in `scope`, oldest first.
    ///
    /// If `wanted` is given, only the generation with that number is considered.
    package static func list(
        _ directory: BackupDirectory, only wanted: Int? = nil, _ scope: VolumeScope = VolumeScope()
    ) throws -> [GenerationSummary] {
        _ = try GenerationReader.number(wanted, in: directory)
        let numbers = try directory.generations().filter { wanted == nil || $0 == wanted }
        var collections: Set<String> = []
        let summaries = try numbers.compactMap { number -> GenerationSummary? in
            guard let generation = try? directory.generation(number) else {
                directory.console.notice("the record of generation \(number) is damaged")
                return nil
            }
            collections.formUnion(generation.names.map(\.collection))
            let summary = try GenerationSummary(generation, scope, directory)
            return scope.isEverything || summary.volumes > 0 ? summary : nil
        }
        if summaries.isEmpty, scope.collection != nil, !collections.isEmpty {
            let known = collections.sorted().map { "\"\($0)\"" }.listed()
            directory.console.notice("found no \(scope); known collections: \(known)")
        }
        return summaries
    }

    private init(_ generation: Generation, _ scope: VolumeScope, _ directory: BackupDirectory)
        throws
    {
        self.generation = generation
        hasGap = generation.gap != nil && !scope.namesVolumes
        let failed = Set(generation.failed ?? [])
        // A selected id that the cluster did not know has failed, but the run has no name for it.
        incomplete = failed.subtracting(generation.names.map(\.id)).count {
            scope.contains(VolumeName(collection: generation.scope?.collection ?? "", id: $0))
        }
        for name in generation.names where scope.contains(name) {
            let history = directory.history(of: name.id)
            let backup = try? history.backup(generation.number)
            bytes += backup?.content?.length ?? 0
            if failed.contains(name.id) {
                incomplete += 1
            } else if let backup {
                guard let content = backup.content else { continue }
                if content.isWhole, history.hasAll(of: content) {
                    whole += 1
                } else {
                    incomplete += 1
                }
            } else if try wasPruned(history) {
                pruned += 1
            } else {
                incomplete += 1
            }
        }
    }

    private func wasPruned(_ history: VolumeHistory) throws -> Bool {
        let numbers = try history.generations()
        guard generation.finished != nil, !numbers.contains(generation.number) else { return false }
        guard let later = numbers.first(where: { $0 > generation.number }) else {
            // A deleted volume's folder is removed when its last generation is pruned.
            return numbers.isEmpty && generation.failed != nil
        }
        // A generation may lack the list of failed volumes. In that case, assume pruning if the
        // volume's first backup is no newer than this generation.
        return generation.failed != nil
            || (try? history.backup(later)).map { $0.first <= generation.number } ?? false
    }
}
