internal import Log
public import Model
internal import Platform
internal import Synchronization

/// A volume whose files are here in a form that only the original serves.
public struct UnservedVolume: Sendable, Equatable {
    /// What has become of its data file.
    public enum Form: Sendable, Equatable {
        /// It was cut into shards, of which so many are here.
        case shards(Int)
        /// It was moved to a remote tier.
        case remote
    }

    /// Volumes that one line names.
    static let namedAtOnce = 20
    /// Volumes that one line says of why they cannot be used.
    static let failuresAtOnce = 3

    /// The number of the volume.
    public let id: VolumeID
    /// The collection it belongs to; empty for the default one.
    public let collection: String
    /// Where its files are.
    public let directory: String
    /// What they are.
    public let form: Form

    /// Why it is not served, and how to bring it back.
    public var reason: String {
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

extension UnservedVolume.Form {
    /// What the original's shell has to make a data file of it again.
    fileprivate var command: String {
        switch self {
        case .shards: "ec.decode"
        case .remote: "volume.tier.download"
        }
    }

    /// What would undo that.
    fileprivate var caution: String {
        switch self {
        case .shards: ", without ec.encode in their master.toml"
        case .remote: ""
        }
    }
}

extension VolumeStore {
    /// Volumes that are here in a form that only the original serves, by number.
    public var unservedVolumes: [UnservedVolume] {
        table.state.withLock { $0.unserved.values.sorted { $0.id < $1.id } }
    }

    /// Which volumes are here and not served, by directory; those that cannot be used under their `ProblemPlace`.
    public var unservedProblems: [String: String] {
        let unserved = Dictionary(grouping: unservedVolumes, by: \.directory).mapValues {
            DirectoryProblem.unsupported(volumes: $0.map(\.id).listed(UnservedVolume.namedAtOnce))
        }
        var failed: [String: [VolumeID: String]] = [:]
        table.state.withLock { state in
            for (id, slot) in state.slots {
                guard case .failed(let directory, _, let reason) = slot else { continue }
                let place = ProblemPlace.volumes(in: configuration.directories[directory].path)
                failed[place, default: [:]][id] = reason
            }
        }
        let reasons = failed.mapValues { volumes in
            volumes.sorted { $0.key < $1.key }.map { DirectoryProblem.unopenable($0, $1) }
                .listed(UnservedVolume.failuresAtOnce, separator: "; ")
        }
        return unserved.merging(reasons) { first, _ in first }
    }

    /// The volume, if it is here in a form that only the original serves.
    public func unservedVolume(_ id: VolumeID) -> UnservedVolume? {
        table.state.withLock { $0.unserved[id] }
    }

    /// Finds shards and volumes of remote tiers among the files of each directory, and says so.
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
                let (base, ending) = (file[..<dot], file[file.index(after: dot)...])
                if ending.hasPrefix("ec"), ending.count == 4, UInt8(ending.dropFirst(2)) != nil {
                    note(base, directory, .shards(1))
                } else if ending == "vif", let name = VolumeName(baseName: String(base)),
                    !served.contains(name.id),
                    let info = VolumeInfoFile(
                        reading: "\(directory)/\(file)", on: configuration.disk)
                {
                    // whatever has become of the volume, it tells which build there was
                    offsets.find(info.offsetWidth)
                    if info.files?.isEmpty == false { note(base, directory, .remote) }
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
        let names = volumes.map(\.id).listed(UnservedVolume.namedAtOnce)
        return
            "volumes \(names) are \(what) and not served; /status lists the recovery steps for each. "
            + "Volume \(first.id): \(first.reason)"
    }
}
