import Model
import ReplicaControl

/// Finds out which chunks of a bucket each site has.
struct ChunkLocator: Sendable {
    /// The ``BucketName/dataCollection`` of the bucket.
    let collection: String
    let source: SiteView
    let standby: SiteView
    let environment: any MirrorEnvironment

    /// Returns those of the chunks that every member on the standby has.
    ///
    /// A copy that has reached only some members may still be undone.
    func arrived(of chunks: [FileID]) async throws(StepError) -> Set<FileID> {
        try await select(chunks) { id, chunks throws(StepError) in
            guard let members = members(of: id, on: standby),
                members.allSatisfy({ $0.entry.phase == .active || $0.entry.phase == .single })
            else { return [] }
            let answers = await members.inParallel { member throws(StepError) in
                try await KeyStates(chunks.map(\.key), on: member, environment)
            }
            // The data volume's own pass reports a member that does not answer.
            let states = answers.map { try? $0.get() }
            return chunks.filter { chunk in states.allSatisfy { $0?.has(chunk) == true } }
        }
    }

    /// Returns those of the chunks that cannot arrive, because the source has no intact file of them.
    func lost(of chunks: [FileID]) async throws(StepError) -> Set<FileID> {
        try await select(chunks) { id, chunks throws(StepError) in
            if case .unavailable = source.holding(of: id, ignoringCopies: true) { return [] }
            guard let replica = members(of: id, on: source)?.first else { return chunks }
            guard let states = try? await KeyStates(chunks.map(\.key), on: replica, environment)
            else { return [] }
            return chunks.filter { !states.has($0) }
        }
    }

    /// Copies chunks ahead of their volume's pass; those that fail are left to that pass.
    func hurry(_ chunks: [FileID], _ throttle: Throttle, generation: UInt64) async {
        _ = try? await select(chunks) { id, chunks throws(StepError) in
            guard let from = members(of: id, on: source)?.first,
                let to = members(of: id, on: standby)?.first
            else { return [] }
            let states = try await KeyStates(chunks.map(\.key), on: to, environment)
            // Only a verdict may replace a file of the standby.
            let absent = chunks.map(\.key).filter { states[$0]?.content == nil }
            _ = try await FileCopier(
                stream: RecordStream(from, throttle), target: to, generation: generation
            ).copy(absent, over: states)
            return []
        }
    }

    private func members(of id: VolumeID, on view: SiteView) -> [SiteReplica]? {
        guard case .open(let row, let members) = view.holding(of: id, ignoringCopies: true),
            row.collection == collection
        else { return nil }
        return members
    }

    /// Returns the chunks that `body` selects, which gets them in batches of one volume.
    private func select(
        _ chunks: [FileID],
        _ body: @escaping @Sendable (VolumeID, [FileID]) async throws(StepError) -> [FileID]
    ) async throws(StepError) -> Set<FileID> {
        let batches = Dictionary(grouping: chunks, by: \.volume).sorted { $0.key < $1.key }
            .flatMap { $0.value.batches(of: PeerRead.keyLimit).map { Array($0) } }
        var selected = Set<FileID>()
        for window in batches.batches(of: Self.window) {
            let results = await window.inParallel { batch throws(StepError) in
                try await body(batch[0].volume, batch)
            }
            for result in results { selected.formUnion(try result.get()) }
        }
        return selected
    }

    /// The most batches that are under way at a time.
    private static let window = 16
}

extension KeyStates {
    /// Returns whether a chunk is an intact file; masters from a snapshot give its key to another.
    fileprivate func has(_ chunk: FileID) -> Bool {
        file(chunk.key).map { !$0.isDamaged && ($0.cookie ?? chunk.cookie) == chunk.cookie }
            ?? false
    }
}
