/// The operations of libvips that carry out a task on one file.
struct Pipeline {
    /// Without it, the missing part of a truncated file would be grey.
    private static let strictness = "fail_on=error"

    private let source: VipsBlob
    private let format: ImageFormat
    private let header: VipsImage

    /// Reads the header.
    ///
    /// The content picks the decoder, whatever the file is called.
    init(_ source: VipsBlob) throws(ImageFailure) {
        guard let format = ImageFormat(signature: unsafe Array(source.bytes.prefix(12))) else {
            throw ImageFailure(.invalid, "it is not a JPEG, PNG, GIF or WebP file")
        }
        self.source = source
        self.format = format
        header = try source.load(format.name + "load_buffer", [])
    }

    /// The new file; `nil` if there is nothing to change.
    func run(_ task: ImageTask) throws(ImageFailure) -> VipsBlob? {
        switch task {
        case .resize(let resize, let output): try self.resize(resize, to: output)
        case .fixOrientation: try fixOrientation()
        }
    }

    private var isUpright: Bool { !(2...8).contains(header["orientation"]) }

    private var isCMYK: Bool { format == .jpeg && header["bands"] == 4 }

    /// Whether it has an ICC profile for its own color space; libvips would apply a gray one to the red band.
    private var hasMatchingProfile: Bool {
        let space = isCMYK ? "CMYK" : header["bands"] < 3 ? "GRAY" : "RGB "
        let start = header.bytes(of: "icc-profile-data", limit: 20) ?? []
        return start.dropFirst(16).elementsEqual(space.utf8)
    }

    /// The size after the EXIF orientation is applied.
    private var size: ImageSize {
        let (width, height) = (header["width"], header["height"])
        return (5...8).contains(header["orientation"])
            ? ImageSize(width: height, height: width) : ImageSize(width: width, height: height)
    }

    private func resize(_ resize: Resize, to output: ImageFormat) throws(ImageFailure) -> VipsBlob?
    {
        let isAnimatedWebP = format == .webp && header["n-pages"] > 1
        guard !isAnimatedWebP, let plan = resize.plan(for: size) else { return nil }
        try check(size, of: "it", limit: ImageLimits.sourcePixels)
        try check(plan.size, of: "the result", limit: ImageLimits.resultPixels)
        // Viewers take an image without a profile for sRGB. A profile may be damaged.
        let converted = hasMatchingProfile ? try? scale(plan, toSRGB: true) : nil
        let scaled = if let converted { converted } else { try scale(plan, toSRGB: false) }
        // The WebP encoder of libvips 8.14 writes these in spite of `strip`.
        for prefix in ["exif-", "icc-", "xmp-"] { scaled.remove(fields: prefix) }
        switch output {
        case .jpeg: return try scaled.save(as: output, ["strip=true", "Q=75", "background=255"])
        case .webp: return try scaled.save(as: output, ["strip=true", "Q=75"])
        case .png, .gif: return try scaled.save(as: output, ["strip=true"])
        }
    }

    private func scale(_ plan: Resize.Plan, toSRGB: Bool) throws(ImageFailure) -> VipsImage {
        var options = [
            "width=\(plan.size.width)", "height=\(plan.size.height)",
            plan.fills ? "crop=centre" : "size=force",
        ]
        // The thumbnail operations convert CMYK with a built-in profile before they look at the image's own.
        let convertsFirst = toSRGB && isCMYK
        if toSRGB, !convertsFirst { options.append("export_profile=srgb") }
        func thumbnail(of image: VipsImage) throws(ImageFailure) -> VipsImage {
            let conversion = ["output_profile=srgb", "embedded=true"]
            return try (convertsFirst ? image.apply("icc_transform", conversion) : image)
                .apply("thumbnail_image", options)
        }
        guard let crop = plan.crop else {
            if convertsFirst { return try thumbnail(of: reduced(for: plan.size)) }
            // Given the file, libvips has the decoder do most of the shrinking.
            options.append("option_string=" + Pipeline.strictness)
            return try source.load("thumbnail_buffer", options)
        }
        let area = [
            "left=\(crop.x1)", "top=\(crop.y1)", "width=\(crop.size.width)",
            "height=\(crop.size.height)",
        ]
        return try thumbnail(of: upright().apply("extract_area", area, input: "input"))
    }

    /// A JPEG as the decoder shrinks it, to no less than twice the size of a thumbnail.
    private func reduced(for target: ImageSize) throws(ImageFailure) -> VipsImage {
        let room = min(size.width / target.width, size.height / target.height) / 2
        let shrink = [8, 4, 2].first { $0 <= room } ?? 1
        return try source.load(
            "jpegload_buffer", [Pipeline.strictness, "access=sequential", "shrink=\(shrink)"])
    }

    /// The result replaces the upload, so it keeps the metadata and more of the quality.
    private func fixOrientation() throws(ImageFailure) -> VipsBlob? {
        guard format == .jpeg, !isUpright else { return nil }
        try check(size, of: "it", limit: ImageLimits.sourcePixels)
        let image = try upright()
        // The preview in the EXIF data would lie on its side.
        image.remove(fields: "jpeg-thumbnail-data")
        let packet = image.bytes(of: "xmp-data")
        image.remove(fields: "xmp-data")
        if let packet = packet.flatMap({ XMP.upright($0, isTransposed: header["orientation"] > 4) })
        {
            image.set("xmp-data", to: packet)
        }
        return try image.save(as: .jpeg, ["Q=90", "subsample_mode=on"])
    }

    /// The whole image with its orientation applied; only one that must be turned is held in memory.
    private func upright() throws(ImageFailure) -> VipsImage {
        let access = isUpright ? "access=sequential" : "access=random"
        return try source.load(format.name + "load_buffer", [Pipeline.strictness, access])
            .apply("autorot")
    }

    private func check(_ size: ImageSize, of what: String, limit: Int) throws(ImageFailure) {
        guard size.pixels > limit else { return }
        throw ImageFailure(.tooLarge, "\(what) has \(size) pixels; the limit is \(limit)")
    }
}
