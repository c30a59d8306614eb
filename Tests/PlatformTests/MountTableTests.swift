import Glibc
import Testing

@testable import Platform

@Suite struct MountTableTests {
    private let root = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"

    private func missing(_ path: String, in table: MountTable) -> String? {
        table.missingMount(for: path).map { MountTable.path($0.point) }
    }

    @Test(arguments: [
        ("/absent/one/weed", "/absent/one"), ("/absent//one", "/absent/one"),
        ("/absent/one2/weed", nil), ("/absent/two/weed", nil), ("/absent/a b/weed", "/absent/a b"),
        ("/absent/old/weed", nil), ("/absent", nil), ("/absent/one/inner/weed", nil),
        ("/absent/self/weed", nil), ("/absent/auto/weed", "/absent/auto"),
        ("/absent/unit/weed", "/absent/unit"), ("/absent/two/sub/weed", nil),
    ])
    func onlyPathsOnUnmountedDisksAreFound(path: String, point: String?) {
        let table = MountTable(
            mountInfo: root + """
                2 1 0:40 / /absent/two rw shared:1 - btrfs /dev/sdc rw,subvol=/
                3 1 8:48 / /absent/one/inner rw - xfs /dev/sdd rw
                4 1 8:1 /absent/self /absent/self rw - ext4 /dev/sda1 rw
                5 1 0:41 / /absent/auto rw - autofs systemd-1 rw
                6 2 0:40 /sub /absent/two/sub rw - btrfs /dev/sdc rw,subvol=/sub
                a line that is cut -
                """,
            fstab: """
                UUID=1 / ext4 defaults 0 1
                UUID=2\t/absent/one/\txfs\tnofail
                UUID=3 /absent/two/ btrfs nofail
                UUID=3 /absent/two/sub btrfs subvol=sub
                UUID=4 /absent/a\\040b xfs nofail
                #UUID=5 /absent/old xfs nofail
                /absent/self /absent/self none bind
                UUID=6 /absent/auto xfs x-systemd.automount
                /swap none swap sw
                """, units: ["absent-unit.mount": "[Mount]\nWhat=/dev/sde\nWhere=/absent/unit\n"])
        #expect(missing(path, in: table) == point)
    }

    @Test func aTableMayHaveWindowsLineEnds() {
        let table = MountTable(mountInfo: root, fstab: "# disks\r\nUUID=2 /absent/one xfs\r\n")
        #expect(missing("/absent/one/weed", in: table) == "/absent/one")
    }

    @Test func aHiddenMountHoldsNothing() {
        let table = MountTable(
            mountInfo: root + """
                3 1 8:32 / /mnt rw - xfs /dev/sdc rw
                2 1 8:16 / /mnt/disk rw - xfs /dev/sdb rw
                """)
        #expect(table.mount(holding: "/mnt/disk/weed")?.device == "8:32")
    }

    @Test func subvolumesAndDatasetsShareTheirDevice() {
        let table = MountTable(
            mountInfo: root + """
                2 1 0:40 /a /a rw - btrfs /dev/none rw,subvol=/a
                3 1 0:40 /b /b rw - btrfs /dev/none rw,subvol=/b
                4 1 0:41 / /c rw - zfs tank/c rw
                5 1 0:42 / /d rw - zfs tank/d rw
                """)
        let names = ["/a", "/b", "/c", "/d", "/e"].map {
            table.mount(holding: $0).flatMap(BlockDevice.shared)
        }
        #expect(names == ["0:40", "0:40", "zfs:tank", "zfs:tank", nil])
    }

    @Test func danglingLinksAreFollowedAndLoopsEnd() throws {
        let base = MountTable.resolved("/tmp") + "/links-\(UInt64.random(in: .min ... .max))"
        try PosixDisk().makeDirectories(base)
        defer { try? PosixDisk().remove(base) }
        for (name, target) in [("far", "/absent/one"), ("near", "far/weed"), ("loop", "loop")] {
            #expect(unsafe symlink(target, "\(base)/\(name)") == 0)
        }
        #expect(MountTable.resolved(base + "/near/x") == "/absent/one/weed/x")
        #expect(MountTable.resolved(base + "/near", followsLinks: false) == base + "/near")
        #expect(MountTable.resolved(base + "/loop") == base + "/loop")
    }
}
