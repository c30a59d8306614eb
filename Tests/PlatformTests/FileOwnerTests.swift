import CPosix
import Glibc
import Platform
import TestSupport
import Testing

/// A replaced file has the ACL of its predecessor, and no other.
@Suite struct FileOwnerTests {
    private static let own = "system.posix_acl_access"
    private static let inherited = "system.posix_acl_default"

    /// Returns the kernel's form of an ACL by which the owner may write, and one more user may read.
    private func acl(reader: UInt8) -> [UInt8] {
        let nobody: [UInt8] = [255, 255, 255, 255]
        let entries: [[UInt8]] = [
            [1, 0, 6, 0], nobody, [2, 0, 4, 0], [reader, 0, 0, 0], [4, 0, 0, 0], nobody,
            [16, 0, 4, 0], nobody, [32, 0, 0, 0], nobody,
        ]
        return [2, 0, 0, 0] + entries.joined()
    }

    private func set(_ name: String, of path: String, to acl: [UInt8]) throws {
        let result = unsafe setxattr(path, name, acl, acl.count, 0)
        try #require(result == 0)
    }

    private func acl(of path: String) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 256)
        let count = unsafe getxattr(path, Self.own, &bytes, 256)
        return Array(bytes.prefix(max(count, 0)))
    }

    @Test(arguments: [true, false], [true, false])
    func aReplacementKeepsTheACL(hasOwn: Bool, hasDefault: Bool) throws {
        let directory = try TemporaryDirectory("acl")
        let path = directory.file("file")
        try PosixDisk().replaceFile(path, in: directory.path, with: [1])
        if hasOwn { try set(Self.own, of: path, to: acl(reader: 42)) }
        if hasDefault { try set(Self.inherited, of: directory.path, to: acl(reader: 43)) }
        let before = FileOwner(of: path)
        try PosixDisk().replaceFile(path, in: directory.path, with: [2])
        #expect(acl(of: path) == (hasOwn ? acl(reader: 42) : []))
        #expect(FileOwner(of: path) == before)
    }
}
