/// A problem that a volume server reports for one of its data directories.
///
/// Masters act on ``kind``, and only show ``text``.
package struct DirectoryProblem: Sendable, Equatable {
    /// What is wrong; the numbers are those in heartbeats.
    package enum Kind: UInt32, Sendable, CaseIterable {
        /// Only a later release knows the problem.
        case unknown = 0
        /// The directory could not be opened.
        case unusable = 1
        /// The directory takes no writes, because its disk is full, read-only or stalled.
        case unwritable = 2
        /// Volumes are in a form that only SeaweedFS serves.
        case unsupported = 3
        /// Volumes could not be opened.
        case unopenable = 4
        /// Volumes are served from another directory of the server.
        case duplicates = 5
        /// Volumes that were in the directory are gone.
        case missing = 6
        /// Volumes are served, but their files are damaged or unlinked.
        case damaged = 7
        /// Replicas were deleted, but their files could not be removed.
        case undeleted = 8
        /// The directory was in service, and can no longer be read.
        case failed = 9
        /// The directory is an older copy of the one that the server last used.
        case outdated = 10
    }

    package let kind: Kind
    /// The path of the directory.
    package let directory: String
    package let text: String
    /// All affected volumes for ``Kind/undeleted``, and the damaged ones for ``Kind/unopenable``.
    package let volumes: [VolumeID]

    package init(_ kind: Kind, in directory: String, _ text: String, volumes: [VolumeID] = []) {
        self.kind = kind
        self.directory = directory
        self.text = text
        self.volumes = volumes
    }

    /// Whether the directory may hold needed data that the server does not serve.
    package var hidesContent: Bool {
        switch kind {
        case .unknown, .unusable, .failed, .unsupported, .unopenable, .duplicates, .outdated: true
        case .unwritable, .missing, .damaged, .undeleted: false
        }
    }

    /// Whether the problem is with the files of single volumes, and not with the directory.
    package var isOfVolumes: Bool { [.unopenable, .damaged, .undeleted].contains(kind) }

    /// The label under which the text is shown.
    package var place: String {
        if kind == .duplicates { return "duplicates in \(directory)" }
        return isOfVolumes ? "volumes in \(directory)" : directory
    }

    package static func unusable(_ reason: String) -> String {
        absent("\(reason); restart the server once that is fixed")
    }

    /// Returns the message of an unused directory without the advice to restart, as a disk server needs none.
    package static func absent(_ reason: String) -> String {
        "not used, and its volumes are not served: \(reason)"
    }

    package static func failed(_ error: String) -> String {
        absent("the disk cannot be read (\(error))")
    }

    package static func outdated(mark: String) -> String {
        "an older copy of the directory, whose volumes with one replica lack their latest changes: "
            + "mount the right disk and restart the server, or remove \(mark) to go on with this one"
    }

    package static func unsupported(volumes: String) -> String {
        "not served, as erasure-coded or in a remote tier: volumes \(volumes)"
    }

    package static func unopenable(_ id: VolumeID, _ reason: String) -> String {
        "volume \(id) is unavailable: \(reason)"
    }

    /// Returns the message for `files` that duplicate volumes which the server already has.
    package static func duplicates(files: String) -> String {
        "not served, because the server has another copy of the volume: \(files)"
    }

    package static func missing(volumes: String, in path: String) -> String {
        "volumes \(volumes) were in this directory and are missing: mount its disk and restart the "
            + "server, wait until they are repaired from other replicas, or restore them from a backup; "
            + "to accept their loss, follow weed status or, if the masters keep no catalog, remove "
            + "\(path)/\(DirectoryRecord.missingListName)"
    }
}

extension [DirectoryProblem] {
    /// Creates problems of one kind from texts by directory, in a stable order.
    package init(_ kind: DirectoryProblem.Kind, _ texts: [String: String]) {
        self = texts.sorted(by: <).map { DirectoryProblem(kind, in: $0.key, $0.value) }
    }

    /// The joined texts for each ``DirectoryProblem/place``.
    package var texts: [String: String] {
        Dictionary(map { ($0.place, $0.text) }) { "\($0); \($1)" }
    }
}
