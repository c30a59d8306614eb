import Bytes
import Images
import Model
import Sockets

extension ImageSource {
    /// Creates an image source backed by a `ContentReader`; must be called on `loop`.
    ///
    /// `open` is called on the first read, so a hit in the image cache opens no reader.
    init(_ file: FileID, length: UInt64, on loop: Loop, open: @escaping () -> any ContentReader) {
        var reader: (any ContentReader)?
        let read = loop.returning { (wanted: (range: Range<UInt64>, deliver: Delivery)) in
            let offset = wanted.range.lowerBound
            let count = wanted.range.count
            if reader == nil { reader = open() }
            reader?.read(at: offset, count: count) { result in
                if case .success(let bytes) = result, !(0..<count ~= bytes.readableBytes - 1) {
                    return wanted.deliver(.failure(ContentEndedEarly(offset: offset)))
                }
                wanted.deliver(result)
            }
        }
        self.init(name: file.description, length: length) { read(($0, $1)) }
    }
}
