internal import Flags

/// The flags of a volume server about images, as given.
struct ImageFlags: Sendable {
    let workers: Int?
    let fixesOrientation: Bool

    init(_ flags: FlagReader, prefix: String) {
        workers = flags.optional(
            prefix + "images.workers",
            """
            Most processes that resize images with libvips, each limited to 768 MiB; 0 disables \
            resizing. Default: half of the usable CPUs.
            """)
        fixesOrientation = flags.isOn(
            prefix + "images.fix.orientation",
            "Rotate uploaded JPEG files as their EXIF orientation says; needs libvips.")
    }
}

/// What a volume server does with images.
struct ImageSettings: Sendable, Equatable {
    /// Most worker processes; 0 disables resizing.
    var workers: Int
    /// Whether uploaded JPEG files are rotated.
    var fixesOrientation: Bool

    /// Checks the flags.
    init(_ flags: ImageFlags, prefix: String) throws {
        workers = flags.workers ?? max(1, Processors.threads / 2)
        fixesOrientation = flags.fixesOrientation
        guard (0...Checked.threadLimit).contains(workers) else {
            throw UsageError(
                "-\(prefix)images.workers=\(workers) must be from 0 to \(Checked.threadLimit)")
        }
        guard workers > 0 || !fixesOrientation else {
            throw UsageError(
                "-\(prefix)images.fix.orientation needs a worker: remove -\(prefix)images.workers=0"
            )
        }
    }
}
