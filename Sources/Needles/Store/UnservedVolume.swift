import Log
package import Model
import Platform
import Locks

/// A volume that is stored in a form that only SeaweedFS can serve.
package struct UnservedVolume: Sendable, Equatable {
    /// The unsupported storage forms.
    package enum Form: Sendable, Equatable {
        /// The volume is erasure-coded, with this number of shards on this server.
        case shards(Int)
        /// The data file was moved to a remote tier.
        case remote
    }

    /// The maximum number of volumes listed in one message.
    static let maximumListedVolumes = 20
    /// The maximum number of failure reasons listed in one message.
    static let maximumListedFailures = 3

    /// The volume id.
    package let id: VolumeID
    /// The volume's collection; empty for the default one.
    package let collection: String
    /// The directory that contains the volume's files.
    package let directory: String
    /// How the volume is stored.
    package let form: Form

    /// A message that says why the volume is not served, and how to convert it back.
    package var reason: String {
        let what =
            switch form {
            case .shards(let count):
                "it is erasure-coded, \(count) shard\(count == 1 ? "" : "s") of it in \(directory)"
            case .remote: "its data is in a remote tier, \(directory) has the rest"
            }
        let place =
            "-volumeId=\(id)" + (collection.isEmpty ? "" : " -collection=\(collection.shellWord)")
        return
            "\(what), which this server does not support: restart the SeaweedFS "
            + "servers\(form.caution), run \(form.command) \(place) in their weed shell, then "
            + "migrate again"
    }
}

extension UnservedVolume {
    /// Returns the volume if its `.vif` file in `directory` says that it is in a remote tier.
    package static func tiered(_ name: VolumeName, in directory: String) -> UnservedVolume? {
        let info = VolumeInfoFile(reading: "\(directory)/\(name).vif", on: PosixDisk())
        guard info?.isTiered == true else { return nil }
        return UnservedVolume(
            id: name.id, collection: name.collection, directory: directory, form: .remote)
    }
}

extension UnservedVolume.Form {
    /// The SeaweedFS shell command that restores a plain data file.
    fileprivate var command: String {
        switch self {
        case .shards: "ec.decode"
        case .remote: "volume.tier.download"
        }
    }

    /// A message fragment that tells the operator to disable automatic erasure coding, so that
    /// SeaweedFS does not undo ``command``.
    fileprivate var caution: String {
        switch self {
        case .shards: ", without ec.encode in their master.toml"
        case .remote: ""
        }
    }
}

extension VolumeStore {
    /// The volumes that only SeaweedFS can serve, sorted by id.
    package var unservedVolumes: [UnservedVolume] {
        table.state.withLock { $0.unserved.values.sorted { $0.id < $1.id } }
    }

    /// The problems of all directories, except for damage in open volumes.
    package var problems: [DirectoryProblem] {
        let withdrawn = directoryFailures
        let refusals = directoryStatuses.enumerated().compactMap { number, status in
            // A directory is `.failed` if it was withdrawn after a failure, and `.unusable` if it
            // could not be opened. Any other problem makes it `.unwritable`.
            let kind: DirectoryProblem.Kind =
                withdrawn[number] != nil
                ? .failed : space.failures[number] != nil ? .unusable : .unwritable
            return status.problem.map { DirectoryProblem(kind, in: status.path, $0) }
        }
        let missing = [DirectoryProblem](.missing, missingVolumeProblems)
        return refusals + closedVolumeProblems + duplicateProblems
            + [DirectoryProblem](.outdated, outdatedDirectories) + missing
    }

    /// The problems of volumes that are unsupported, failed to open, or could not be removed.
    private var closedVolumeProblems: [DirectoryProblem] {
        let unsupported = Dictionary(grouping: unservedVolumes, by: \.directory).mapValues {
            DirectoryProblem.unsupported(
                volumes: $0.map(\.id).listed(UnservedVolume.maximumListedVolumes))
        }
        var problems = [DirectoryProblem](.unsupported, unsupported)
        let (slots, undeleted, damaged) = table.state.withLock {
            ($0.slots.notOpen, $0.slots.undeleted, $0.slots.damaged)
        }
        // The first pass reports the failed volumes that could not be opened. The second reports
        // those that were deleted, but whose files could not be removed.
        for kind in [DirectoryProblem.Kind.unopenable, .undeleted] {
            var failed: [Int: [(id: VolumeID, text: String)]] = [:]
            for case (let id, .failed(let directory, _, let reason)) in slots
            where undeleted.contains(id) == (kind == .undeleted) {
                failed[directory, default: []].append((id, DirectoryProblem.unopenable(id, reason)))
            }
            for (directory, found) in failed.sorted(by: { $0.key < $1.key }) {
                let volumes = found.sorted { $0.id < $1.id }
                let text = volumes.map(\.text)
                    .listed(UnservedVolume.maximumListedFailures, separator: "; ")
                problems.append(
                    DirectoryProblem(
                        kind, in: configuration.directories[directory].path, text,
                        volumes: volumes.map(\.id).filter {
                            kind == .undeleted || damaged.contains($0)
                        }))
            }
        }
        return problems
    }

    /// Returns the volume if it is stored in a form that only SeaweedFS can serve.
    package func unservedVolume(_ id: VolumeID) -> UnservedVolume? {
        table.state.withLock { $0.unserved[id] }
    }

    /// Finds and reports erasure-coded and remote volumes, other than the volumes in `served`.
    ///
    /// `files` has the file names of each data directory, in the order of the configuration.
    func noteUnserved(_ files: [[String]?], served: Set<VolumeID>) {
        var unserved: [VolumeID: UnservedVolume] = [:]
        func note(_ base: Substring, _ directory: String, _ form: UnservedVolume.Form) {
            guard let name = VolumeName(baseName: String(base)), !served.contains(name.id) else {
                return
            }
            var form = form
            if case .shards(let more) = form, case .shards(let count)? = unserved[name.id]?.form {
                form = .shards(count + more)
            }
            unserved[name.id] = UnservedVolume(
                id: name.id, collection: name.collection, directory: directory, form: form)
        }
        for (names, directory) in zip(files, configuration.directories.map(\.path)) {
            for file in names ?? [] {
                guard let dot = file.lastIndex(of: ".") else { continue }
                let base = file[..<dot]
                let ending = file[file.index(after: dot)...]
                if ending.hasPrefix("ec"), ending.count == 4, UInt8(ending.dropFirst(2)) != nil {
                    if !configuration.servesUnconvertedShards { note(base, directory, .shards(1)) }
                } else if ending == "vif", let name = VolumeName(baseName: String(base)),
                    !served.contains(name.id),
                    let info = VolumeInfoFile(
                        reading: "\(directory)/\(file)", on: configuration.disk)
                {
                    // Even an unserved volume shows whether SeaweedFS used 4- or 5-byte offsets.
                    offsets.find(info.offsetWidth)
                    if info.isTiered { note(base, directory, .remote) }
                }
            }
        }
        guard !unserved.isEmpty else { return }
        let all = unserved.values.sorted { $0.id < $1.id }
        let lines = [
            line(all.filter { $0.form != .remote }, "erasure-coded"),
            line(all.filter { $0.form == .remote }, "in a remote tier"),
        ].compactMap(\.self)
        for line in lines { logger.warning("\(line)") }
        let found = unserved
        table.state.withLock { state in
            state.unserved = found
            state.report.append(contentsOf: lines)
        }
    }

    private func line(_ volumes: [UnservedVolume], _ what: String) -> String? {
        guard let first = volumes.first else { return nil }
        if volumes.count == 1 { return "volume \(first.id) is not served: \(first.reason)" }
        let names = volumes.map(\.id).listed(UnservedVolume.maximumListedVolumes)
        return
            "volumes \(names) are \(what) and not served; /status lists the recovery steps for each. "
            + "Volume \(first.id): \(first.reason)"
    }
}
