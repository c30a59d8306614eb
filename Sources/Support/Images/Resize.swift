/// The resize and crop parameters of a read request.
package struct Resize: Hashable, Sendable {
    /// How an image is scaled to the box given by the requested width and height.
    enum Mode: Int32 {
        /// Stretched to the box, except that a square box is handled like `fill`.
        case standard
        /// Scaled to lie inside the box.
        case fit
        /// Scaled to cover the box, and cut to its centre.
        case fill
    }

    /// A rectangle; `x2` and `y2` are the first column and row outside it.
    struct Region: Hashable {
        var x1: Int32 = 0
        var y1: Int32 = 0
        var x2: Int32 = 0
        var y2: Int32 = 0

        var isValid: Bool { x1 >= 0 && y1 >= 0 && x1 < x2 && y1 < y2 }
        var size: ImageSize { ImageSize(width: Int(x2 - x1), height: Int(y2 - y1)) }
    }

    /// The crop and output size computed for a particular image.
    struct Plan: Equatable {
        /// The region to keep, before scaling.
        var crop: Region?
        /// The size of the result.
        var size: ImageSize
        /// Whether the aspect ratio is kept by cutting the edges off.
        var fills = false
    }

    /// The requested size, with 0 for an unspecified dimension.
    var width: Int32 = 0
    var height: Int32 = 0
    var mode = Mode.standard
    /// The requested crop region, or an invalid region if there is none.
    var crop = Region()
    /// Whether the result may be wider or higher than the image; if not, the box shrinks to fit.
    package var mayEnlarge = true

    /// Returns the plan for an image, or `nil` if it needs no change.
    ///
    /// `source` is the image's size after its EXIF orientation is applied.
    func plan(for source: ImageSize) -> Plan? {
        let isCropped = crop.isValid && crop.x2 <= source.width && crop.y2 <= source.height
        var plan = Plan(crop: isCropped ? crop : nil, size: isCropped ? crop.size : source)
        let from = plan.size
        let box = ImageSize(width: Int(width), height: Int(height))
        guard (1..<from.width).contains(box.width) || (1..<from.height).contains(box.height) else {
            return isCropped ? plan : nil
        }
        plan.size = box
        if box.height == 0 {
            plan.size.height = (box.width * from.height + from.width / 2) / from.width
        } else if box.width == 0 {
            plan.size.width = (box.height * from.width + from.height / 2) / from.height
        } else if mode != .fit {
            plan.fills = mode == .fill || box.width == box.height
        } else if from.width * box.height > box.width * from.height {
            plan.size.height = box.width * from.height / from.width
        } else {
            plan.size.width = box.height * from.width / from.height
        }
        if !mayEnlarge { plan.size = plan.size.shrunk(toFit: from) }
        plan.size = ImageSize(width: max(1, plan.size.width), height: max(1, plan.size.height))
        return plan
    }
}

extension Resize {
    /// Parses query parameters; returns `nil` if they request neither a resize nor a crop.
    ///
    /// The first occurrence of a name wins, and a value that is not an integer counts as 0.
    package init?(_ items: [(name: String, value: String)]) {
        guard items.contains(where: { Resize.isRequired($0.name) }) else { return nil }
        func text(_ name: String) -> String? { items.first { $0.name == name }?.value }
        func number(_ name: String) -> Int32 {
            Int32(clamping: text(name).flatMap { Int($0) } ?? 0)
        }
        self.init(width: max(0, number("width")), height: max(0, number("height")))
        if width > 0, height > 0 {
            mode = text("mode") == "fit" ? .fit : text("mode") == "fill" ? .fill : .standard
        }
        let region = Region(
            x1: number("crop_x1"), y1: number("crop_y1"), x2: number("crop_x2"),
            y2: number("crop_y2"))
        if region.isValid { crop = region }
        guard self != Resize() else { return nil }
    }

    /// Returns whether the query parameter `name` can trigger a resize or crop.
    ///
    /// The other parameters, such as `mode`, have no effect on their own.
    private static func isRequired(_ name: String) -> Bool {
        name == "width" || name == "height" || name == "crop_x2"
    }
}

/// The width and height of an image in pixels, both below 2³¹.
struct ImageSize: Equatable, CustomStringConvertible {
    var width: Int
    var height: Int

    var pixels: Int { width * height }
    var description: String { "\(width) x \(height)" }

    /// Returns the largest size of the same shape that exceeds neither this one nor `limit`.
    func shrunk(toFit limit: ImageSize) -> ImageSize {
        guard width > limit.width || height > limit.height else { return self }
        return width * limit.height > height * limit.width
            ? ImageSize(width: limit.width, height: height * limit.width / width)
            : ImageSize(width: width * limit.height / height, height: limit.height)
    }
}
