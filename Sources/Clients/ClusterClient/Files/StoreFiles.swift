import Platform

/// Recognizes the directories and files in which masters and volume servers keep their data.
package enum StoreFiles {
    /// Whether a directory has volumes, their indexes or a master's state.
    @Sendable package static func holdsData(_ directory: String) -> Bool {
        holdsMaster(directory) || holdsVolumes(directory)
    }

    /// Whether a directory has volumes or their indexes.
    package static func holdsVolumes(_ directory: String) -> Bool {
        let names = (try? PosixDisk().list(directory)) ?? []
        let endings = [".dat", ".idx", ".lmdb", ".ecx", ".vif"]
        return names.contains { endings.contains(where: $0.hasSuffix) && isReserved($0) }
    }

    /// Whether a directory has a master's state.
    package static func holdsMaster(_ directory: String) -> Bool {
        PosixDisk().exists("\(directory)/raft/IDENTITY")
    }

    /// Whether a server has used a directory, even if it stored nothing there.
    static func belongsToServer(_ directory: String) -> Bool {
        let knownFiles = [
            "vol_dir.uuid", "volume.lock", "state.pb", "owner.lock", "raft/owner.lock",
        ]
        return knownFiles.contains { PosixDisk().exists("\(directory)/\($0)") }
    }

    /// Whether a server could mistake a file of this name for its own.
    package static func isReserved(_ name: String) -> Bool {
        let ofVolume =
            #"(.*_)?\d+\.(dat|idx|vif|cp[cdx]|cpldb|[lr]db|sdx|held|note|ec[0-9a-z]+|(\d+\.)?lmdb"#
            + #"|replica|(torn|displaced)-[-\d]+)(\.copy)?(-lock)?"#
        let ofDirectory =
            #"(volume|owner)\.lock|vol_dir\.uuid|volume-inventory|missing-volumes|space\.reserve"#
            + #"|volume-runs|outdated-copy|each-disk|mounts\.json|use-this-disk"#
            + #"|cluster\.json|state\.pb|scrub\.progress|copies\.(owed|underway)|security\.[a-z]+"#
            + #"|raft|IDENTITY|ballast|data\.mdb(\.copy)?(-lock)?"#
        let pattern = try? Regex(#"(?s)(\#(ofVolume)|\#(ofDirectory))(\.tmp)?|.*\.incoming"#)
        return pattern.flatMap { name.wholeMatch(of: $0.matchingSemantics(.unicodeScalar)) } != nil
    }
}
