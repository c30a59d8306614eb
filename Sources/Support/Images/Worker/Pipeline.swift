/// Resizes or rotates one image with libvips.
struct Pipeline {
    /// Makes decoding fail for a truncated file, instead of filling the missing part with grey.
    private static let strictness = "fail_on=error"

    private let source: VipsBlob
    private let format: ImageFormat
    private let header: VipsImage

    /// Reads the image's header, choosing the decoder by content rather than by file name.
    init(_ source: VipsBlob) throws(ImageFailure) {
        guard let format = ImageFormat(signature: unsafe Array(source.bytes.prefix(12))) else {
            throw ImageFailure(.invalid, "it is not a JPEG, PNG, GIF or WebP file")
        }
        self.source = source
        self.format = format
        header = try source.load(format.name + "load_buffer", [])
    }

    /// Returns the encoded result, or `nil` if the image needs no change.
    func run(_ task: ImageTask) throws(ImageFailure) -> VipsBlob? {
        switch task {
        case .resize(let resize, let output): try self.resize(resize, to: output)
        case .fixOrientation: try fixOrientation()
        }
    }

    private var isUpright: Bool { !(2...8).contains(header["orientation"]) }

    private var isCMYK: Bool { format == .jpeg && header["bands"] == 4 }

    /// Whether the image has an ICC profile that matches its color space.
    ///
    /// Other profiles must be ignored: given a gray profile in a color image, libvips would apply
    /// it to the red channel.
    private var hasMatchingProfile: Bool {
        let space = isCMYK ? "CMYK" : header["bands"] < 3 ? "GRAY" : "RGB "
        let start = header.bytes(of: "icc-profile-data", limit: 20) ?? []
        return start.dropFirst(16).elementsEqual(space.utf8)
    }

    /// The size after the EXIF orientation is applied.
    private var size: ImageSize {
        let width = header["width"]
        let height = header["height"]
        return (5...8).contains(header["orientation"])
            ? ImageSize(width: height, height: width) : ImageSize(width: width, height: height)
    }

    private func resize(_ resize: Resize, to output: ImageFormat) throws(ImageFailure) -> VipsBlob?
    {
        let isAnimatedWebP = format == .webp && header["n-pages"] > 1
        guard !isAnimatedWebP, let plan = resize.plan(for: size) else { return nil }
        try check(size, of: "it", limit: ImageLimits.sourcePixels)
        try check(plan.size, of: "the result", limit: ImageLimits.resultPixels)
        // Convert to sRGB, which viewers assume once the profile is stripped. If the profile is
        // damaged, scale without converting.
        let converted = hasMatchingProfile ? try? scale(plan, toSRGB: true) : nil
        let scaled = if let converted { converted } else { try scale(plan, toSRGB: false) }
        // The WebP encoder of libvips 8.14 writes this metadata in spite of `strip`.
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
        // Convert CMYK first, because libvips's thumbnail operations would use a built-in profile
        // instead of the embedded one.
        let convertsFirst = toSRGB && isCMYK
        if toSRGB, !convertsFirst { options.append("export_profile=srgb") }
        func thumbnail(of image: VipsImage) throws(ImageFailure) -> VipsImage {
            let conversion = ["output_profile=srgb", "embedded=true"]
            return try (convertsFirst ? image.apply("icc_transform", conversion) : image)
                .apply("thumbnail_image", options)
        }
        guard let crop = plan.crop else {
            if convertsFirst { return try thumbnail(of: reduced(for: plan.size)) }
            // With encoded input, libvips lets the decoder do most of the shrinking.
            options.append("option_string=" + Pipeline.strictness)
            return try source.load("thumbnail_buffer", options)
        }
        let area = [
            "left=\(crop.x1)", "top=\(crop.y1)", "width=\(crop.size.width)",
            "height=\(crop.size.height)",
        ]
        return try thumbnail(of: upright().apply("extract_area", area, input: "input"))
    }

    /// Loads a JPEG with shrink-on-load, but does not shrink it below twice the `target` size.
    private func reduced(for target: ImageSize) throws(ImageFailure) -> VipsImage {
        let room = min(size.width / target.width, size.height / target.height) / 2
        let shrink = [8, 4, 2].first { $0 <= room } ?? 1
        return try source.load(
            "jpegload_buffer", [Pipeline.strictness, "access=sequential", "shrink=\(shrink)"])
    }

    /// Rotates a JPEG upright.
    ///
    /// The result replaces the upload, so it keeps its metadata and is saved at a higher quality.
    private func fixOrientation() throws(ImageFailure) -> VipsBlob? {
        guard format == .jpeg, !isUpright else { return nil }
        try check(size, of: "it", limit: ImageLimits.sourcePixels)
        let image = try upright()
        // Drop the EXIF thumbnail, which is not rotated with the image.
        image.remove(fields: "jpeg-thumbnail-data")
        let packet = image.bytes(of: "xmp-data")
        image.remove(fields: "xmp-data")
        if let packet = packet.flatMap({ XMP.upright($0, isTransposed: header["orientation"] > 4) })
        {
            image.set("xmp-data", to: packet)
        }
        return try image.save(as: .jpeg, ["Q=90", "subsample_mode=on"])
    }

    /// Returns the image with its orientation applied, buffered in memory only if it needs
    /// rotating.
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
