/// Updates the XMP metadata of an image that has been rotated.
enum XMP {
    /// The pairs of properties to swap when width and height are swapped.
    private static let dimensions = [
        (":ImageWidth", ":ImageLength"), (":PixelXDimension", ":PixelYDimension"),
    ]
    /// Thumbnails and regions, such as faces, which are removed because rotation invalidates them.
    private static let dropped = [
        "xmp:Thumbnails", "xap:Thumbnails", "mwg-rs:Regions", "MP:RegionInfo",
    ]

    /// Returns `packet` updated for the upright image, or `nil` if it is not UTF-8 and must be
    /// dropped.
    static func upright(_ packet: [UInt8], isTransposed: Bool) -> [UInt8]? {
        let end = packet.lastIndex { $0 != 0 }.map { $0 + 1 } ?? 0
        guard !packet[..<end].contains(0),
            var text = String(validating: packet[..<end], as: UTF8.self)
        else { return nil }
        // A property is written as an attribute or as an element.
        text.replace(/(:Orientation\s*(?:=\s*["']|>)\s*)[2-8]/) { $0.1 + "1" }
        for (width, height) in isTransposed ? dimensions : [] {
            text = text.replacing(width, with: "\0").replacing(height, with: width)
                .replacing("\0", with: height)
        }
        for name in dropped {
            while let start = text.firstRange(of: "<\(name)"),
                let close = text[start.upperBound...].firstRange(of: "</\(name)>")
            {
                text.removeSubrange(start.lowerBound..<close.upperBound)
            }
        }
        return Array(text.utf8)
    }
}
