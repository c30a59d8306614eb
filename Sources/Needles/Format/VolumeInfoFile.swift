import FoundationEssentials
import Model
import Platform

/// SeaweedFS's `.vif` file: volume settings in JSON, next to the data file.
///
/// Unlike SeaweedFS's parser, this one skips unknown fields. A file with invalid JSON is treated as
/// absent and is not modified.
struct VolumeInfoFile: Decodable, Equatable {
    var version: Int?
    var replication: String?
    var bytesOffset: Int?
    var readOnly: Bool?
    var readOnlyCanDelete: Bool?
    var files: [RemoteFile]?

    /// A file in a remote tier; only its presence matters here.
    struct RemoteFile: Decodable, Equatable {}

    /// Reads `path`, or returns `nil` if the file is missing, empty or not valid JSON.
    init?(reading path: String, on disk: any Disk) {
        guard let bytes = try? disk.readFile(path), !bytes.isEmpty,
            let decoded = try? JSONDecoder().decode(
                VolumeInfoFile.self, from: Data(VolumeInfoFile.corrected(bytes)))
        else { return nil }
        self = decoded
    }

    /// The size of the offsets in SeaweedFS's `.idx` entries, if the `.vif` states it.
    var offsetWidth: OffsetWidth? { bytesOffset.flatMap(OffsetWidth.init) }

    /// Whether SeaweedFS reads the volume from a remote tier, even if a local data file exists.
    var isTiered: Bool { files?.isEmpty == false }

    /// Sets the read-only flags and preserves all other fields, creating the file if necessary.
    static func mark(
        _ paths: VolumePaths, on disk: any Disk, isReadOnly: Bool, canDelete: Bool
    ) throws(NeedleError) {
        try change(
            paths, on: disk,
            ["readOnly": .flag(isReadOnly), "readOnlyCanDelete": .flag(isReadOnly && canDelete)])
    }

    /// Sets the replication; an empty string selects the setting in the superblock.
    static func configure(
        _ paths: VolumePaths, on disk: any Disk, replication: String
    ) throws(NeedleError) {
        try change(paths, on: disk, ["replication": .text(replication)])
    }

    private static func change(
        _ paths: VolumePaths, on disk: any Disk, _ new: [String: JSON.Value]
    ) throws(NeedleError) {
        var text = initial
        if disk.exists(paths.info) {
            let found = try Needles.disk { () throws(DiskError) in try disk.readFile(paths.info) }
            if !found.isEmpty { text = corrected(found) }
        }
        guard var fields = fields(text) else {
            // An invalid file already reads as all defaults.
            guard new.values.contains(where: { !$0.isDefault }) else { return }
            throw .invalid("\(paths.info) is not valid JSON: fix or remove it, then try again")
        }
        // A missing field equals its default, as in SeaweedFS.
        let isNew = new.contains { name, value in
            fields[name].map { $0 != value } ?? !value.isDefault
        }
        guard isNew else { return }
        fields.merge(new) { _, new in new }
        try write(fields, paths, on: disk)
    }

    /// Repairs the `.vif` so that a SeaweedFS server can load the volume.
    ///
    /// SeaweedFS is built with index offsets of four or five bytes, and exits if `bytesOffset`
    /// names the other width. A stored 5 can be a mere default, so this removes the field where it
    /// may be wrong. `width` is the width that the SeaweedFS server uses, or `nil` if unknown.
    ///
    /// Creates the file if it is missing, because SeaweedFS might otherwise not load the volume.
    /// Blocks.
    static func correct(
        _ paths: VolumePaths, on disk: any Disk, width: OffsetWidth?
    ) throws(NeedleError) {
        guard disk.exists(paths.info) else {
            return try Needles.disk { () throws(DiskError) in
                try disk.replaceFile(paths.info, in: paths.directory, with: initial)
            }
        }
        guard let found = try? disk.readFile(paths.info), !found.isEmpty else { return }
        let text = corrected(found)
        guard var fields = fields(text) else { return }
        let isOwn = !found.contains(UInt8(ascii: "\n"))
        let isMisleading = isOwn && width == .four && fields["bytesOffset"] == .integer(5)
        guard text != found || isMisleading else { return }
        fields["bytesOffset"] = nil
        try write(fields, paths, on: disk)
    }

    private static func fields(_ text: [UInt8]) -> [String: JSON.Value]? {
        (try? JSON(text))?.members?.mapValues(\.content)
    }

    private static func write(
        _ fields: [String: JSON.Value], _ paths: VolumePaths, on disk: any Disk
    ) throws(NeedleError) {
        // SeaweedFS 4.18 ignores a file that has this field, and with it a raised replication.
        let fields = fields.filter { $0.key != "readOnlyCanDelete" || !$0.value.isDefault }
        let bytes = Array(JSON.Value.line(ofObject: fields).utf8)
        try Needles.disk { () throws(DiskError) in
            try disk.replaceFile(paths.info, in: paths.directory, with: bytes)
        }
    }

    /// The content for a new volume.
    ///
    /// `bytesOffset` is omitted, so that SeaweedFS assumes the offset width that it was built with.
    /// Any other value would make SeaweedFS exit.
    static let initial = text(bytesOffset: "")

    /// A stored form that has a width of five regardless of the SeaweedFS build.
    ///
    /// It is recognizable because SeaweedFS never writes the file on a single line.
    private static let misleading = text(bytesOffset: #""bytesOffset":5,"#)

    private static func text(bytesOffset: String) -> [UInt8] {
        Array(
            """
            {"files":[],"version":3,"replication":"",\(bytesOffset)"datFileSize":"0","expireAtSec":"0",\
            "readOnly":false,"ecShardConfig":null,"readOnlyCanDelete":false}
            """.utf8)
    }

    /// Returns `bytes`, without `bytesOffset` if they are exactly the ``misleading`` form.
    static func corrected(_ bytes: [UInt8]) -> [UInt8] { bytes == misleading ? initial : bytes }
}

extension JSON.Value {
    /// Whether a field with this value may be left out.
    fileprivate var isDefault: Bool { self == .flag(false) || self == .text("") }

    /// Writes an object on one line, with its names sorted.
    fileprivate static func line(ofObject members: [String: Self]) -> String {
        let fields = members.sorted { $0.key < $1.key }.map { "\(JSON.quoted($0)):\($1.written)" }
        return "{\(fields.joined(separator: ","))}"
    }

    private var written: String {
        switch self {
        case .null, .unreadable: "null"
        case .flag(let flag): "\(flag)"
        case .integer(let integer): "\(integer)"
        case .number(let number): "\(number)"
        case .text(let text): JSON.quoted(text)
        case .list(let items): "[\(items.map(\.content.written).joined(separator: ","))]"
        case .object(let fields):
            Self.line(
                ofObject: Dictionary(fields.map { ($0.name, $0.value.content) }) { first, _ in first
                })
        }
    }
}
