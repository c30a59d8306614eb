/// XMP metadata of a picture whose pixels were turned.
enum XMP {
    /// Properties that trade places when width and height do.
    private static let dimensions = [
        (":ImageWidth", ":ImageLength"), (":PixelXDimension", ":PixelYDimension"),
    ]
    /// Previews and marked areas, such as faces, which cannot be turned with the pixels.
    private static let dropped = [
        "xmp:Thumbnails", "xap:Thumbnails", "mwg-rs:Regions", "MP:RegionInfo",
    ]

    /// A packet that describes the upright picture; `nil` if it is not UTF-8, and has to be dropped.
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
