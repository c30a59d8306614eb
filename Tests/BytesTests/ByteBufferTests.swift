import Bytes
import Testing

@Suite("Buffers")
struct ByteBufferTests {
    /// Where the readable bytes lie.
    private func address(_ buffer: ByteBuffer) -> UnsafeRawPointer? {
        unsafe buffer.withUnsafeReadableBytes { $0.baseAddress }
    }

    // MARK: - Memory

    @Test("A new buffer has no memory")
    func empty() {
        var buffer = ByteBuffer()
        #expect(buffer.capacity == 0 && buffer.storageCapacity == 0 && !buffer.isUnique())
        #expect(buffer.readableBytes == 0 && buffer.readInteger(as: UInt8.self) == nil)
        #expect(buffer.readableBytesSpan.byteCount == 0 && buffer.readableBytesView.isEmpty)
        #expect(buffer.getSlice(at: 0, length: 0)?.storageCapacity == 0)
        #expect(MemoryLayout<ByteBuffer>.size == 24)
    }

    @Test("Memory is aligned, and stays so as it grows", arguments: [1, 100, 5_000, 300_000])
    func alignment(capacity: Int) {
        var buffer = ByteBuffer(capacity: capacity)
        #expect(buffer.capacity == capacity)
        var written = 0
        while written < 4 * capacity + 100 {
            buffer.writeInteger(UInt8(truncatingIfNeeded: written &* 31))
            written += 1
            if written.nonzeroBitCount == 1 || written == capacity + 1 {
                #expect(unsafe UInt(bitPattern: address(buffer)) % 64 == 0)
            }
        }
        #expect(
            buffer.readableBytesView.enumerated().allSatisfy {
                $0.element == UInt8(truncatingIfNeeded: $0.offset &* 31)
            })
    }

    @Test("A buffer doubles its memory when it is full")
    func growth() {
        var buffer = ByteBuffer(capacity: 100)
        buffer.writeRepeatingByte(1, count: 100)
        #expect(buffer.capacity == 100)
        buffer.writeInteger(UInt8(2))
        #expect(buffer.capacity == 200)
        buffer.writeRepeatingByte(3, count: 1000)
        #expect(buffer.capacity == 1101)
        buffer.reserveCapacity(minimumWritableBytes: 2000)
        #expect(buffer.writableBytes >= 2000)
        #expect(buffer.getBytes(at: 99, length: 3) == [1, 2, 3])
    }

    @Test("Slices share memory until one is written to")
    func slices() throws {
        var buffer = ByteBuffer(string: "0123456789")
        buffer.moveReaderIndex(forwardBy: 2)
        var slice = try #require(buffer.getSlice(at: 4, length: 3))
        #expect(slice.readerIndex == 0 && slice.writerIndex == 3 && slice.capacity == 3)
        #expect(unsafe address(slice) == address(buffer)! + 2)
        let isUnique = buffer.isUnique()
        #expect(!isUnique)
        slice.setInteger(UInt8(ascii: "x"), at: 1)
        #expect(String(buffer: slice) == "4x6" && String(buffer: buffer) == "23456789")
        #expect(buffer.isUnique() && slice.isUnique())
        let before = unsafe address(buffer)
        buffer.setInteger(UInt8(ascii: "y"), at: 2)
        #expect(unsafe address(buffer) == before)
        #expect(String(buffer: buffer) == "y3456789")
    }

    @Test("Clearing keeps the memory only if nobody else holds it")
    func clearing() {
        var buffer = ByteBuffer(capacity: 1000)
        buffer.writeString("kept")
        let memory = unsafe address(buffer)
        buffer.clear(minimumCapacity: 900)
        buffer.writeString("kept")
        #expect(unsafe address(buffer) == memory)
        var copy: ByteBuffer? = buffer
        buffer.clear(minimumCapacity: 10)
        #expect(buffer.capacity == 10 && copy == ByteBuffer(string: "kept"))
        buffer = copy!
        buffer.clear()
        #expect(buffer.storageCapacity == 0)
        buffer = copy!
        copy = nil
        buffer.clear()
        #expect(buffer.storageCapacity == 1000)
    }

    @Test("A slice that is left alone may use all of the memory")
    func lastSlice() throws {
        var buffer: ByteBuffer? = ByteBuffer(repeating: 7, count: 1000)
        var slice = try #require(buffer?.getSlice(at: 900, length: 10))
        buffer = nil
        slice.writeRepeatingByte(8, count: 500)
        #expect(slice.storageCapacity == 1000 && slice.readableBytes == 510)
        #expect(slice.getBytes(at: 9, length: 2) == [7, 8])
    }

    @Test("Discarding what was read makes room")
    func discarding() {
        var buffer = ByteBuffer(capacity: 10)
        buffer.writeString("0123456789")
        #expect(buffer.readString(length: 8) == "01234567")
        buffer.discardReadBytes()
        #expect(buffer.readerIndex == 0 && buffer.writableBytes == 8)
        buffer.writeString("abcdefgh")
        #expect(buffer.capacity == 10 && String(buffer: buffer) == "89abcdefgh")
    }

    // MARK: - Reading and writing

    @Test("Reading outside of the readable bytes gives nothing")
    func outside() {
        var buffer = ByteBuffer(string: "0123456789")
        buffer.moveReaderIndex(forwardBy: 4)
        for index in [Int.min, -1, 0, 3, 7, 10, 11, Int.max] {
            #expect(buffer.getInteger(at: index, as: UInt32.self) == nil)
            #expect(buffer.getSlice(at: index, length: 4) == nil)
            #expect(buffer.getBytes(at: index, length: 4) == nil)
            #expect(buffer.getString(at: index, length: 4) == nil)
        }
        for length in [Int.min, -1, 7, Int.max] {
            #expect(buffer.getSlice(at: 4, length: length) == nil)
            #expect(buffer.readSlice(length: length) == nil)
            #expect(buffer.readBytes(length: length) == nil)
            #expect(buffer.readString(length: length) == nil)
        }
        #expect(buffer.readInteger(as: UInt64.self) == nil)
        #expect(buffer.readMultipleIntegers(as: (UInt32, UInt32).self) == nil)
        #expect(String(buffer: buffer) == "456789")
    }

    @Test("Integers are big-endian unless told otherwise")
    func integers() throws {
        var buffer = ByteBuffer(integer: UInt16(0x0102))
        buffer.writeInteger(UInt32(0x0304_0506), endianness: .little)
        buffer.writeMultipleIntegers(UInt8(7), Int64(-2), UInt16(0x0809))
        #expect(
            Array(buffer.readableBytesView) == [
                1, 2, 6, 5, 4, 3, 7, 255, 255, 255, 255, 255, 255, 255, 254, 8, 9,
            ])
        #expect(buffer.getInteger(at: 2, endianness: .little, as: UInt32.self) == 0x0304_0506)
        #expect(buffer.readInteger() == UInt16(0x0102))
        #expect(buffer.readInteger(endianness: .little) == UInt32(0x0304_0506))
        let rest = buffer.readMultipleIntegers(as: (UInt8, Int64, UInt16).self)
        let (one, two, three) = try #require(rest)
        #expect(one == 7 && two == -2 && three == 0x0809 && buffer.readableBytes == 0)
    }

    @Test("What is no UTF-8 is repaired")
    func text() {
        var buffer = ByteBuffer(staticString: "grün")
        buffer.writeInteger(UInt8(0xff))
        buffer.writeString("blau".dropFirst())
        #expect(String(buffer: buffer) == "grün\u{fffd}lau")
        #expect(ByteBuffer(string: "grün").readableBytes == 5)
    }

    @Test("Typed errors pass through, and nothing counts as written")
    func errors() {
        struct Full: Error, Equatable {}
        var buffer = ByteBuffer(string: "a")
        #expect(throws: Full()) {
            try unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: 9) {
                (_) throws(Full) in throw Full()
            }
        }
        #expect(String(buffer: buffer) == "a")
    }

    @Test("Input is lent and skipped as far as it was used")
    func lending() {
        let whole = ByteBuffer(string: "0123")
        var buffer = whole
        let used = unsafe buffer.readWithUnsafeMutableReadableBytes { bytes in
            unsafe bytes[0] = 0
            return 3
        }
        #expect(used == 3 && String(buffer: buffer) == "3" && String(buffer: whole) == "0123")
    }

    @Test("A head goes in front of the data if there is room")
    func prepending() {
        var buffer = ByteBuffer(capacity: 64)
        buffer.moveWriterIndex(to: 8)
        buffer.moveReaderIndex(to: 8)
        buffer.writeString("data")
        let isLongWritten = buffer.prependBuffer(ByteBuffer(string: "too long a head"))
        let isWritten = buffer.prependBuffer(ByteBuffer(string: "head "))
        #expect(!isLongWritten && isWritten)
        #expect(buffer.readerIndex == 3 && String(buffer: buffer) == "head data")
    }

    @Test(arguments: [0, 1, 2, 100])
    func aViewIsAllZeroUnlessAnyOfItsBytesIsSet(count: Int) {
        func view(_ bytes: [UInt8]) -> ByteBufferView {
            var buffer = ByteBuffer(bytes: [7] + bytes)
            buffer.moveReaderIndex(forwardBy: 1)
            return buffer.readableBytesView
        }
        #expect(view([UInt8](repeating: 0, count: count)).isAllZero)
        #expect(view([UInt8](repeating: 1, count: count)).isAllZero == (count == 0))
        for place in 0..<count { #expect(!view((0..<count).map { $0 == place ? 1 : 0 }).isAllZero) }
    }

    @Test("Views keep the buffer's indices, equality looks at bytes only")
    func views() {
        var buffer = ByteBuffer(string: "GET / HTTP")
        buffer.moveReaderIndex(forwardBy: 4)
        let view = buffer.readableBytesView
        #expect(view.startIndex == 4 && view[4] == UInt8(ascii: "/") && view.count == 6)
        #expect(view.firstIndex(of: UInt8(ascii: "T")) == 7 && view.firstIndex(of: 0) == nil)
        #expect(view.dropFirst(4).firstIndex(of: UInt8(ascii: "T")) == 8)
        #expect(view.dropFirst(2) == ByteBuffer(string: "HTTP").readableBytesView)
        #expect(buffer == ByteBuffer(string: "/ HTTP") && buffer != ByteBuffer(string: "/ HTTQ"))
        #expect(buffer.hashValue == ByteBuffer(string: "/ HTTP").hashValue)
        #expect(buffer.readableBytesUInt8Span[0] == UInt8(ascii: "/"))
    }

    // MARK: - Misuse

    @Test("Misuse ends the process")
    func traps() async {
        await #expect(processExitsWith: .failure) {
            var buffer = ByteBuffer(string: "12")
            buffer.moveReaderIndex(forwardBy: 3)
        }
        await #expect(processExitsWith: .failure) {
            var buffer = ByteBuffer(string: "12")
            buffer.setInteger(UInt32(0), at: buffer.capacity - 3)
        }
        await #expect(processExitsWith: .failure) { _ = ByteBuffer(capacity: 1 << 32) }
    }
}
