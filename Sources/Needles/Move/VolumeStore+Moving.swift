import Log
package import Model
import Platform
import Locks

extension VolumeStore {
    /// A running move between two directories of the store.
    struct Move {
        /// The number of the directory that receives the volume.
        let target: Int
        /// Whether the volume takes up one of the target's volume slots, which an encoded volume
        /// does not.
        let needsSlot: Bool
        /// Whether the copy is complete, and the move has begun to rename its files.
        var isSwitching = false
    }

    /// Begins to move a volume to another directory, or throws why that is not possible now.
    ///
    /// Blocks briefly. The caller must finish the returned move.
    package func beginMove(of volume: Volume, to directory: DirectoryID) throws(NeedleError)
        -> VolumeMove
    {
        let id = volume.id
        let needsSlot = volume.base == nil && volume.kind.takesSlot
        let found = directoryIDs.firstIndex { !$0.isEmpty && DirectoryID($0) == directory }
        guard let number = found, number != volume.directory else {
            throw .invalid("volume \(id): its target is no other usable directory of this server")
        }
        let paths = configuration.paths(number, volume.paths.name)
        var bytes = volume.ownDataBytes
        if paths.indexDirectory != volume.paths.indexDirectory {
            bytes += UInt64(
                try volume.state.withLock { $0.generation.index }.statistics().usedBytes)
        }
        try requireRoom(in: number, for: id, bytes: bytes, needsSlot: needsSlot)
        try table.state.withLock { state throws(NeedleError) in
            try state.requireSoleCopy(volume)
            guard state.moves[id] == nil else { throw .invalid("volume \(id) is already moving") }
            state.moves[id] = Move(target: number, needsSlot: needsSlot)
        }
        let target = VolumeMove.Target(
            id: directory, paths: paths, environment: environment(number), diskID: UInt32(number),
            diskType: configuration.directories[number].diskType)
        let origin = DirectoryID(directoryIDs[volume.directory])
        let owner = owner(of: volume, target: number)
        do throws(NeedleError) {
            return try VolumeMove(volume, from: origin, to: target, owner: owner)
        } catch {
            owner.didFinish()
            throw error
        }
    }

    /// Returns whether a move may have renamed the data file of a volume that is still listed.
    package func isSwitching(_ id: VolumeID) -> Bool {
        table.state.withLock { $0.moves[id]?.isSwitching == true }
    }

    /// Returns the callbacks through which a move keeps the store's table of volumes up to date.
    private func owner(of volume: Volume, target: Int) -> VolumeMove.Owner {
        VolumeMove.Owner(
            willSwitch: { [self] () throws(NeedleError) in
                // The copy may have taken hours, and the leader that asked for it may be gone.
                let path = configuration.directories[target].path
                guard workers[target].isMounted else { throw .io("\(path) was unmounted") }
                guard !closedDirectories.contains(directoryIDs[target]) else {
                    throw .invalid("\(path) is being drained")
                }
                try table.state.withLock { state throws(NeedleError) in
                    try state.requireSoleCopy(volume)
                    state.moves[volume.id]?.isSwitching = true
                }
            },
            didSwitch: { [self] in replace(volume, with: $0) },
            didFinish: { [table] in
                table.state.withLock { $0.moves[volume.id] = nil }
                table.changed()
            })
    }

    /// Puts the moved volume in the place of the old one, or lists the volume as failed.
    private func replace(_ volume: Volume, with result: Result<Volume, NeedleError>) {
        let slot: Slot
        switch result {
        case .success(let moved):
            slot = .open(moved)
            logger.info(
                "volume \(volume.id) moved from \(volume.paths.directory) to \(moved.paths.directory)"
            )
        case .failure(let error):
            slot = .failed(directory: volume.directory, volume.paths.name, error.description)
            logger.error("\(error)")
        }
        let isClosed = table.state.withLock { state in
            state.slots[volume.id] = slot
            return state.isClosed
        }
        if isClosed { slot.volume?.release() }
        changed()
    }

    /// Completes or undoes interrupted moves, and returns the directories' files afterwards.
    func recoverMoves(_ listed: [[String]?]) -> [[String]?] {
        let usable = listed.indices.filter { listed[$0] != nil }
        let all = usable.map { number in
            let directory = configuration.directories[number]
            return MoveFiles.Directory(
                id: DirectoryID(directoryIDs[number]), path: directory.path,
                indexPath: directory.indexPath ?? directory.path)
        }
        var files = listed
        var closed: [Slot] = []
        for (number, directory) in zip(usable, all) {
            var names = listed[number] ?? []
            closed += MoveFiles.recover(
                directory, files: &names, among: all, on: configuration.disk
            )
            .map { .failed(directory: number, $0.name, $0.reason) }
            files[number] = names
        }
        for slot in closed {
            guard case .failed(_, let name, let reason) = slot,
                !files.contains(where: { $0?.contains("\(name).dat") == true })
            else { continue }
            let line = "volume \(name.id) is not served: \(reason)"
            logger.error("\(line)")
            table.state.withLock { state in
                state.slots[name.id] = slot
                state.report.append(line)
            }
        }
        return files
    }
}

extension VolumeStore.State {
    /// Throws unless the store serves `volume`, and has no other files with its id.
    fileprivate func requireSoleCopy(_ volume: Volume) throws(NeedleError) {
        guard !isClosed, slots[volume.id]?.volume === volume else { throw .closed(volume.id) }
        guard duplicates[volume.id] == nil, !replaced.contains(volume.id) else {
            throw .invalid(
                "volume \(volume.id) has a second copy on this server: see weed cluster status")
        }
    }
}
