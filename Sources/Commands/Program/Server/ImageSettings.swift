import CommandSupport
import Flags

/// The unvalidated image processing flags of a volume server.
struct ImageFlags: Sendable {
    let workers: Int?
    let fixesOrientation: Bool

    init(_ flags: FlagReader, prefix: String) {
        workers = Self.workers(flags, prefix: prefix)
        fixesOrientation = flags.isOn(
            prefix + "images.fix.orientation",
            "Rotate uploaded JPEG files as their EXIF orientation says; needs libvips.")
    }

    static func workers(_ flags: FlagReader, prefix: String, least: Int = 1) -> Int? {
        flags.optional(
            prefix + "images.workers",
            """
            Most processes that resize images with libvips, each limited to 768 MiB; 0 disables \
            resizing. Default: half of the usable CPUs\(least > 1 ? ", but at least \(least)" : "").
            """)
    }
}

/// The validated image processing settings of a volume server.
struct ImageSettings: Sendable, Equatable {
    /// The maximum number of worker processes; 0 disables resizing.
    var workers: Int
    /// Whether uploaded JPEG files are rotated.
    var fixesOrientation: Bool

    static func workers(_ flag: Int?, prefix: String, least: Int = 1) throws -> Int {
        let workers = flag ?? max(least, Processors.threads / 2)
        guard (0...Processors.threadLimit).contains(workers) else {
            throw UsageError(
                "-\(prefix)images.workers=\(workers) must be from 0 to \(Processors.threadLimit)")
        }
        return workers
    }

    init(_ flags: ImageFlags, prefix: String) throws {
        workers = try Self.workers(flags.workers, prefix: prefix)
        fixesOrientation = flags.fixesOrientation
        guard workers > 0 || !fixesOrientation else {
            throw UsageError(
                "-\(prefix)images.fix.orientation needs a worker: remove -\(prefix)images.workers=0"
            )
        }
    }
}
