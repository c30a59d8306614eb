import Allocation
import Master
import Model
import Platform
import ReplicaControl

/// The leader's routes by which `weed backup` reports a run, and `weed backup forget` removes a
/// schedule.
struct BackupRoutes {
    /// The maximum length of each part of a schedule's name, in bytes.
    private static let nameLimit = 1024
    /// The number of Unicode scalars that are kept of an error.
    private static let errorLimit = 400
    /// The number of Unicode scalars that are kept of a host name or run id.
    private static let wordLimit = 64

    let core: MasterCore

    /// Serves `/vol/backup`.
    func report(_ parameters: Parameters) async throws(Refusal) -> Reply {
        let name = try name(parameters)
        guard !parameters["run"].isEmpty else { throw Refusal(400, "run is required") }
        let now = WallClock.seconds
        let seconds = try parameters.number("seconds", as: UInt64.self) ?? 0
        let error = Self.plain(parameters["error"], limit: Self.errorLimit)
        let run = BackupSchedule.Run(
            id: Self.plain(parameters["run"], limit: Self.wordLimit),
            host: Self.plain(parameters["host"], limit: Self.wordLimit),
            started: now - min(now, seconds), ended: now, error: error.isEmpty ? nil : error,
            maxVolumeId: try parameters.number("maxVolumeId", as: VolumeID.self))
        return try await change(name, parameters) { all throws(Refusal) in
            try all.add(run, to: name)
        }
    }

    /// Serves `/vol/backup/forget`.
    func forget(_ parameters: Parameters) async throws(Refusal) -> Reply {
        let name = try name(parameters)
        let host = parameters.all("host").first.map { Self.plain($0, limit: Self.wordLimit) }
        return try await change(name, parameters) { all throws(Refusal) in
            try all.forget(name, host: host)
        }
    }

    /// Applies `body` to the stored schedules, and commits the result.
    private func change(
        _ name: BackupSchedule.Name, _ parameters: Parameters,
        _ body: (inout BackupSchedules) throws(Refusal) -> Void
    ) async throws(Refusal) -> Reply {
        try await core.changeNote(.backups) { note throws(Refusal) in
            var all = BackupSchedules(note: note)
            try body(&all)
            return all.note
        }
        return .json(pretty: parameters.isPretty) {
            $0.object { $0.field("directory", name.directory) }
        }
    }

    /// Reads the name of a schedule from a request.
    private func name(_ parameters: Parameters) throws(Refusal) -> BackupSchedule.Name {
        guard parameters["directory"].utf8.first == UInt8(ascii: "/") else {
            throw Refusal(400, "directory must be an absolute path")
        }
        for part in ["directory", "volumes", "collection"]
        where parameters[part].utf8.count > Self.nameLimit {
            throw Refusal(400, "\(part) must have at most \(Self.nameLimit) bytes")
        }
        return BackupSchedule.Name(
            directory: parameters["directory"],
            volumes: parameters["volumes"].isEmpty ? nil : parameters["volumes"],
            collection: parameters.all("collection").first)
    }

    /// Shortens a text and replaces its backquotes, so that status shows no part of it as a command.
    private static func plain(_ text: String, limit: Int) -> String {
        let scalars = text.unicodeScalars.prefix(limit).map { scalar -> Unicode.Scalar in
            scalar == "`" ? "'" : scalar.properties.generalCategory == .control ? " " : scalar
        }
        return String(String.UnicodeScalarView(scalars))
    }
}
