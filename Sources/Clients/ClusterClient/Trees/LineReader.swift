import Glibc

/// Reads text line by line, in UTF-8 or UTF-16, and with any of the line ends that editors write.
struct LineReader {
    /// The longest line, which holds the longest path with every byte escaped.
    static let lineLimit = 16 << 10

    /// UTF-8, or UTF-16 in either byte order.
    enum Encoding {
        case utf8, littleEndian, bigEndian

        func bytes(of text: String) -> [UInt8] {
            guard self != .utf8 else { return Array(text.utf8) }
            return text.utf16.map { self == .bigEndian ? $0 : $0.byteSwapped }.flatMap {
                [UInt8($0 >> 8), UInt8($0 & 0xff)]
            }
        }
    }

    private let descriptor: CInt
    private let name: String
    private var buffer: ArraySlice<UInt8> = []
    /// Whether the last line ended in a carriage return, to which a line feed may belong.
    private var followsReturn = false
    private var isAtEnd = false
    private(set) var encoding = Encoding.utf8
    /// The number of the last line.
    private(set) var number = 0
    /// Whether the last line had a line end.
    private(set) var isTerminated = true

    init(_ descriptor: CInt, named name: String) throws(ClusterError) {
        self.descriptor = descriptor
        self.name = name
        guard try fill(to: 2) else { return }
        let first = buffer[buffer.startIndex]
        let second = buffer[buffer.startIndex + 1]
        // Without a byte order mark, UTF-16 shows by the zero byte of an ASCII character.
        if (first, second) == (0xff, 0xfe) || (first != 0 && second == 0) {
            encoding = .littleEndian
        }
        if (first, second) == (0xfe, 0xff) || (first == 0 && second != 0) { encoding = .bigEndian }
    }

    /// Returns the next line, without its line end.
    ///
    /// UTF-16 is converted to UTF-8, and other bytes are returned as they are.
    mutating func next() throws(ClusterError) -> [UInt8]? {
        var units: [UInt16] = []
        units.reserveCapacity(256)
        var unit = try nextUnit()
        if followsReturn, unit == 0x0a { unit = try nextUnit() }
        guard unit != nil else { return nil }
        number += 1
        while let current = unit, current != 0x0a, current != 0x0d {
            guard units.count < Self.lineLimit else {
                throw failure("it is longer than \(Self.lineLimit) characters")
            }
            units.append(current)
            unit = try nextUnit()
        }
        followsReturn = unit == 0x0d
        isTerminated = unit != nil
        let line =
            encoding == .utf8
            ? units.map { UInt8($0) } : Array(String(decoding: units, as: UTF16.self).utf8)
        return line.starts(with: "\u{feff}".utf8) ? Array(line[3...]) : line
    }

    /// Returns an error that names the last line.
    func failure(_ reason: String) -> ClusterError {
        .local(path: "\(name), line \(number)", why: reason)
    }

    /// Returns the next byte, or the next code unit of UTF-16.
    private mutating func nextUnit() throws(ClusterError) -> UInt16? {
        let width = encoding == .utf8 ? 1 : 2
        if buffer.count < width, try !fill(to: width) { return nil }
        let first = UInt16(buffer.removeFirst())
        guard width == 2 else { return first }
        let unit = first << 8 | UInt16(buffer.removeFirst())
        return encoding == .bigEndian ? unit : unit.byteSwapped
    }

    /// Reads until the buffer has `wanted` bytes, and returns `false` if the input ends first.
    private mutating func fill(to wanted: Int) throws(ClusterError) -> Bool {
        while buffer.count < wanted, !isAtEnd {
            var piece = [UInt8](repeating: 0, count: 64 << 10)
            let count = unsafe read(descriptor, &piece, 64 << 10)
            guard count >= 0 || errno == EINTR else { throw .local(name, code: errno) }
            isAtEnd = count == 0
            buffer = (Array(buffer) + piece.prefix(max(0, count)))[...]
        }
        return buffer.count >= wanted
    }
}
