import Testing

@testable import Images

@Suite struct MetadataTests {
    @Test(arguments: [
        (
            #"<d tiff:Orientation="6" dc:rights="me"/>"#,
            #"<d tiff:Orientation="1" dc:rights="me"/>"#
        ),
        ("<tiff:Orientation> 8</tiff:Orientation>", "<tiff:Orientation> 1</tiff:Orientation>"),
        (
            "<d tiff:ImageWidth='4' tiff:ImageLength='3'/>",
            "<d tiff:ImageLength='4' tiff:ImageWidth='3'/>"
        ),
        ("<d><xmp:Thumbnails><x/></xmp:Thumbnails></d>", "<d></d>"),
    ])
    func `XMP data describes the turned picture`(packet: String, upright: String) {
        #expect(XMP.upright(Array(packet.utf8), isTransposed: true) == Array(upright.utf8))
    }

    @Test func `XMP data in UTF-16 is dropped`() {
        #expect(XMP.upright([0, 0x3c, 0, 0x64], isTransposed: false) == nil)
    }

    @Test(arguments: [
        ("a.b.PNG", "a.b.jpg"), ("a.JPEG", "a.JPEG"), ("a", "a.jpg"), ("a.v2", "a.v2.jpg"),
    ])
    func `a name gets the extension of the format`(name: String, renamed: String) {
        #expect(ImageFormat.jpeg.renamed(Array(name.utf8)) == Array(renamed.utf8))
    }
}
