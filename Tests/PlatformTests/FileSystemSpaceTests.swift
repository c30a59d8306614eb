import Glibc
import TestSupport
import Testing

@testable import Platform

/// A new file system in an image, which is mounted until the last reference goes.
private final class Image {
    private let directory: TemporaryDirectory
    let top: String

    init(_ kind: String) throws {
        directory = try TemporaryDirectory("image")
        top = directory.file("top")
        let script =
            "cd \"$0\" && truncate -s 300M image && mkfs.$1 -q image && mkdir top "
            + "&& mount -o loop image top"
        try Script.run("/bin/sh", ["-c", script, directory.path, kind])
    }

    deinit { _ = try? Script.run("/bin/sh", ["-c", "umount -l \"$0\"", top]) }

    var available: UInt64 { get throws { try PosixDisk().space(at: top).available } }

    func open(_ mode: OpenMode) throws -> any DiskFile { try PosixDisk().open(top + "/file", mode) }

    func sync() throws { try Script.run("/bin/sh", ["-c", "sync -f \"$0\"", top]) }
}

extension DiskFile {
    fileprivate var status: stat {
        var status = stat()
        _ = unsafe fstat(systemDescriptor ?? -1, &status)
        return status
    }

    /// The bytes that are allocated beyond the end.
    fileprivate var excess: Int { status.st_blocks * 512 - status.st_size }

    fileprivate func append(_ count: Int, of size: Int = 300_000) throws {
        let bytes = [UInt8](repeating: 7, count: size)
        for _ in 0..<count {
            try unsafe write(bytes.span.bytes, at: length())
            try sync()
        }
    }

    /// Preallocates and appends with plain system calls, as other programs do.
    fileprivate func growUnmanaged(reserving reserved: Int) throws {
        let descriptor = try #require(systemDescriptor)
        let script = "fallocate -n -l $1 \"$0\""
        try Script.run("/bin/sh", ["-c", script, path, "\(reserved)"])
        let bytes = [UInt8](repeating: 7, count: 300_000)
        for _ in 0..<60 {
            try #require(unsafe Glibc.write(descriptor, bytes, bytes.count) == bytes.count)
            try sync()
        }
    }
}

@Suite(.requires(.xfsAndBtrfs)) struct FileSystemSpaceTests {
    private let small = 1 << 20

    @Test(arguments: [false, true])
    func `an open file on XFS takes little more than its length`(isReserved: Bool) throws {
        let image = try Image("xfs")
        defer { withExtendedLifetime(image) {} }
        var file = try image.open(.create)
        if isReserved {
            try file.reserve(at: 0, length: 4096)
        } else {
            file = try image.open(.readWrite)
        }
        try file.append(60)
        #expect(file.excess < small)
        try file.truncate(to: file.length() - 1)
        let bytes = [UInt8](repeating: 7, count: 10_000)
        try unsafe bytes.withUnsafeBytes { try unsafe file.write([$0, $0], at: file.length()) }
        #expect(file.excess < small)
        try file.copy(from: file, at: 1, to: file.length(), length: 2_000_000)
        #expect(file.excess < small)
    }

    @Test func `what XFS has allocated ahead is released, and does not come back`() throws {
        let image = try Image("xfs")
        defer { withExtendedLifetime(image) {} }
        try image.open(.create).growUnmanaged(reserving: 4096)
        let reader = try image.open(.read)
        let before = reader.status
        try #require(reader.excess > 8 * small)
        reader.releaseSpeculativeSpace()
        #expect(reader.status.st_ctim.tv_nsec == before.st_ctim.tv_nsec)

        let file = try image.open(.readWrite)
        file.releaseSpeculativeSpace()
        #expect(file.excess < small)
        #expect(file.status.st_size == before.st_size)
        #expect(file.status.st_mtim.tv_sec == before.st_mtim.tv_sec)
        #expect(file.status.st_mtim.tv_nsec == before.st_mtim.tv_nsec)
        try file.append(1)
        #expect(file.excess < small)
    }

    @Test(arguments: ["ext4", "xfs"]) func `a reservation is not released`(kind: String) throws {
        let image = try Image(kind)
        defer { withExtendedLifetime(image) {} }
        try image.open(.create).reserve(at: 0, length: 30 << 20)
        let file = try image.open(.readWrite)
        try file.append(20, of: 1 << 20)
        file.releaseSpeculativeSpace()
        #expect(file.excess >= 10 << 20)
    }

    @Test func `a large reservation by another program is not released`() throws {
        let image = try Image("xfs")
        defer { withExtendedLifetime(image) {} }
        let file = try image.open(.create)
        try file.growUnmanaged(reserving: 100 << 20)
        file.releaseSpeculativeSpace()
        #expect(file.excess >= 80 << 20)
    }

    @Test func `appends use the last space of an XFS`() throws {
        let image = try Image("xfs")
        defer { withExtendedLifetime(image) {} }
        let file = try image.open(.create)
        try file.reserve(at: 0, length: 4096)
        try file.append(60)
        try file.truncate(to: file.length())
        try PosixDisk().open(image.top + "/ballast", .create)
            .reserve(at: 0, length: image.available - (2 << 20))
        let error = #expect(throws: DiskError.self) { try file.append(1000, of: 10_000) }
        #expect(error?.code == ENOSPC)
        #expect(try image.available < 200_000)
    }

    @Test func `small synced appends on btrfs take their own size`() throws {
        let image = try Image("btrfs")
        let before = try image.available
        let file = try PosixDisk().createDataFile(image.top + "/file")
        try file.append(200, of: 4000)
        try image.sync()
        #expect(try before - image.available < 900_000)
    }

    // btrfs has no checksums for a file with the attribute `C`. Its profile `dup` is a RAID 1 on one disk.
    @Test(arguments: ["single", "dup"])
    func `data files keep their checksums if btrfs has a second copy`(profile: String) throws {
        let image = try Image("btrfs -d \(profile)")
        _ = try PosixDisk().createDataFile(image.top + "/data")
        try PosixDisk().createMappedFile(image.top + "/mapped")
        let script = "cd \"$0\" && test \"$(lsattr data mapped | grep -c C)\" = $1"
        try Script.run("/bin/sh", ["-c", script, image.top, profile == "dup" ? "1" : "2"])
    }

    @Test func `btrfs frees a deleted file on request`() throws {
        let image = try Image("btrfs")
        try image.open(.create).reserve(at: 0, length: 16 << 20)
        try image.sync()
        let before = try image.available
        try PosixDisk().remove(image.top + "/file")
        #expect(Btrfs.freeDeletedFiles(at: image.top))
        #expect(try image.available >= before + (16 << 20))
    }
}
