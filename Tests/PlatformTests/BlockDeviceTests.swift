import Glibc
import Testing

@testable import Platform

@Suite struct BlockDeviceTests {
    @Test func largeDeviceNumbersAreSplit() {
        #expect(BlockDevice.name(of: 0x811) == "8:17")
        #expect(BlockDevice.name(of: 0x11_032C) == "259:300")
    }

    @Test func partitionsAndLogicalVolumesBelongToTheirDisk() throws {
        let disk = PosixDisk()
        let root = "/tmp/block-devices-\(getpid())-\(UInt64.random(in: .min ... .max))"
        defer { try? disk.remove(root) }
        let files = [
            ("8:0", "dev", "8:0\n"), ("8:0/sda1", "dev", "8:1\n"), ("8:0/sda1", "partition", "1\n"),
            ("253:0/slaves/sda1", "dev", "8:1\n"), ("9:0/slaves/sda", "dev", "8:0\n"),
            ("9:0/slaves/sdb", "dev", "8:16\n"),
        ]
        for (folder, name, text) in files {
            try disk.makeDirectories("\(root)/\(folder)")
            try disk.replaceFile(
                "\(root)/\(folder)/\(name)", in: "\(root)/\(folder)", with: Array(text.utf8))
        }
        #expect(unsafe symlink("8:0/sda1", "\(root)/8:1") == 0)
        let wholes = ["8:0", "8:1", "253:0", "9:0", "0:42"].map { BlockDevice.whole($0, in: root) }
        #expect(wholes == ["8:0", "8:0", "8:0", "9:0", "0:42"])
    }
}
