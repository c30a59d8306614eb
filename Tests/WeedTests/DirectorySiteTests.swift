import Platform
import TestSupport
import Testing

@testable import Program

/// Crosses each kind of directory with each kind of mount, and with what can happen to its disk.
@Suite struct DirectorySiteTests {
    /// How a directory gets its disk, as lines of `/proc/self/mountinfo`.
    struct Layout: Sendable, CustomTestStringConvertible {
        let testDescription: String
        var path = "/disk/weed"
        var resolved = "/disk/weed"
        /// The entries of `/etc/fstab`; a container has none.
        var fstab = "UUID=2 /disk ext4 nofail"
        var system = "1 0 8:1 / / rw - ext4 /dev/sda1 rw"
        var present = "2 1 8:16 / /disk rw - ext4 /dev/sdb rw"
        var absent = ""
        /// The table after the disk has come, if that differs from a start with the disk.
        var late: String?
        var replaced = "2 1 8:32 / /disk rw - xfs /dev/sdc rw"

        func site(
            _ kind: DirectorySite.Kind, _ mounts: String, _ content: DirectorySite.Content,
            hasFstab: Bool = true, hasConsent: Bool = false
        ) -> DirectorySite {
            DirectorySite(
                path: path, kind: kind, resolved: resolved, content: content,
                hasConsent: hasConsent,
                table: MountTable(mountInfo: system + "\n" + mounts, fstab: hasFstab ? fstab : ""))
        }
    }

    private static let overlay = "1 0 0:30 / / rw - overlay overlay rw"
    private static let btrfsRoot = "1 0 0:30 /@ / rw - btrfs /dev/sda1 rw,subvol=/@"

    static let layouts = [
        Layout(testDescription: "a directory on a disk"),
        Layout(testDescription: "the mount point itself", path: "/disk", resolved: "/disk"),
        Layout(testDescription: "a link", path: "/var/lib/weed"),
        Layout(
            testDescription: "a mount point on another disk", path: "/srv/disk/weed",
            resolved: "/srv/disk/weed", fstab: "UUID=3 /srv xfs\nUUID=2 /srv/disk ext4",
            system: "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n3 1 8:2 / /srv rw - xfs /dev/sda2 rw",
            present: "2 3 8:16 / /srv/disk rw - ext4 /dev/sdb rw",
            replaced: "2 3 8:32 / /srv/disk rw - ext4 /dev/sdc rw"),
        Layout(
            testDescription: "systemd's sandbox",
            absent: "3 1 8:1 /disk /disk rw - ext4 /dev/sda1 rw",
            late: """
                3 5 8:1 /disk /disk rw - ext4 /dev/sda1 rw
                4 3 8:16 / /disk rw - ext4 /dev/sdb rw
                5 1 8:16 / /disk rw - ext4 /dev/sdb rw
                """),
        Layout(
            testDescription: "an automounter",
            present: "3 1 0:40 / /disk rw - autofs s rw\n2 3 8:16 / /disk rw - ext4 /dev/sdb rw",
            absent: "3 1 0:40 / /disk rw - autofs s rw"),
        Layout(
            testDescription: "a bind mount of fstab", path: "/weed", resolved: "/weed",
            fstab: "UUID=2 /disk ext4 nofail\n/disk/a /weed none bind",
            present: "2 1 8:16 / /disk rw - ext4 /dev/sdb rw\n3 1 8:16 /a /weed rw - ext4 b rw",
            absent: "3 1 8:1 /disk/a /weed rw - ext4 /dev/sda1 rw",
            replaced: "2 1 8:32 / /disk rw - ext4 /dev/sdc rw\n3 1 8:32 /a /weed rw - ext4 c rw"),
        Layout(
            testDescription: "a container", fstab: "", system: overlay,
            absent: "2 1 8:1 /mnt/disk /disk rw - ext4 /dev/sda1 rw",
            late: "2 1 8:1 /mnt/disk /disk rw - ext4 a rw\n3 2 8:16 / /disk rw - ext4 /dev/sdb rw"),
        Layout(
            testDescription: "a container that is given a subdirectory", fstab: "", system: overlay,
            present: "2 1 8:16 /weed /disk/weed rw - ext4 /dev/sdb rw",
            absent: "2 1 8:1 /mnt/disk/weed /disk/weed rw - ext4 /dev/sda1 rw",
            replaced: "2 1 8:32 /weed /disk/weed rw - ext4 /dev/sdc rw"),
        Layout(
            testDescription: "a container on a host with btrfs", fstab: "", system: overlay,
            present: "2 1 0:41 /disk /disk rw - btrfs /dev/sdb rw,subvol=/disk",
            absent: "2 1 0:31 /@/disk /disk rw - btrfs /dev/sda1 rw,subvol=/@"),
        Layout(
            testDescription: "a subvolume in a disk",
            present: "2 1 0:41 / /disk rw - btrfs /dev/sdb rw,subvol=/"),
        Layout(
            testDescription: "a subvolume in systemd's sandbox",
            present: """
                2 1 0:41 / /disk rw - btrfs /dev/sdb rw,subvol=/
                3 2 0:41 /weed /disk/weed rw - btrfs /dev/sdb rw,subvol=/weed
                """),
        Layout(
            testDescription: "a mounted subvolume", system: btrfsRoot,
            present: "2 1 0:41 /@data /disk rw - btrfs /dev/sdb rw,subvol=/@data"),
        Layout(
            testDescription: "a subvolume of the system disk", system: btrfsRoot,
            present: "2 1 0:30 /@data /disk rw - btrfs /dev/sda1 rw,subvol=/@data"),
    ]

    private func used(_ kind: DirectorySite.Kind, _ id: String = "old") -> DirectorySite.Content {
        .used(id: kind == .data ? id : nil)
    }

    @Test(arguments: layouts, DirectorySite.Kind.allCases)
    func aDiskThatIsPresentOrLateIsUsed(layout: Layout, kind: DirectorySite.Kind) {
        for content in [DirectorySite.Content.missing, .unused] {
            #expect(layout.site(kind, layout.present, content).absence(after: nil) == nil)
        }
        let record = layout.site(kind, layout.present, used(kind)).record
        for mounts in [layout.present, layout.late ?? layout.present] {
            let site = layout.site(kind, mounts, used(kind))
            #expect(site.absence(after: record) == nil && site.absence(after: nil) == nil)
            #expect(site.record == record)
        }
    }

    @Test(arguments: layouts, DirectorySite.Kind.allCases)
    func anAbsentDiskIsNoticedByFstabOrByTheRecord(layout: Layout, kind: DirectorySite.Kind) {
        let record = layout.site(kind, layout.present, used(kind)).record
        // An earlier accident, or a move to the disk, may have left a store under the mount point.
        for content in [.missing, .unused, used(kind, "stray"), used(kind)] {
            let absence = layout.site(kind, layout.absent, content, hasFstab: false)
                .absence(after: record)
            #expect(absence?.hasPrefix("no disk is mounted at /") == true)
            #expect(absence?.contains("create \(layout.path)/use-this-disk") == true)
        }
        for content in [.missing, .unused, used(kind)] where !layout.fstab.isEmpty {
            let absence = layout.site(kind, layout.absent, content).absence(after: nil)
            #expect(absence?.contains("/disk, which is in /etc/fstab: mount it") == true)
        }
    }

    @Test(arguments: layouts, DirectorySite.Kind.allCases)
    func aReplacementIsUsed(layout: Layout, kind: DirectorySite.Kind) {
        let record = layout.site(kind, layout.present, used(kind)).record
        #expect(layout.site(kind, layout.replaced, .unused).absence(after: record) == nil)
        let missing = layout.site(kind, layout.replaced, .missing)
        let isCreated = kind != .data || record.mountPoint != nil
        #expect((missing.absence(after: record) == nil) == isCreated)
        if kind == .data {
            #expect(missing.absence(after: record, volumes: [7])?.contains("volumes 7") == true)
        }
    }

    @Test(arguments: layouts, DirectorySite.Kind.allCases)
    func theSystemDiskCanBeChosen(layout: Layout, kind: DirectorySite.Kind) {
        let record = layout.site(kind, layout.present, used(kind)).record
        let chosen = layout.site(kind, layout.absent, .unused, hasConsent: true)
        #expect(chosen.absence(after: record) == nil && chosen.absence(after: nil) == nil)
        // The next start needs no consent.
        let again = layout.site(kind, layout.absent, used(kind, "new"))
        #expect(again.absence(after: again.record) == nil)
        // Of two bound subdirectories, nothing tells which is the disk's, so a change needs consent.
        let isAmbiguous = record.boundDirectory != nil && again.record.boundDirectory != nil
        let back = layout.site(kind, layout.present, used(kind)).absence(after: again.record)
        #expect((back != nil) == isAmbiguous)
    }

    @Test(arguments: layouts)
    func theFilesOfAnAbsentDiskAreKnown(layout: Layout) {
        let record = layout.site(.backup, layout.present, used(.backup)).record
        let absent = layout.site(.backup, layout.absent, .missing, hasFstab: false)
        let file = layout.resolved + "/metrics"
        #expect(absent.lacksDisk(of: file, after: record))
        #expect(!absent.lacksDisk(of: "/elsewhere/metrics", after: record))
        #expect(!layout.site(.backup, layout.present, .missing).lacksDisk(of: file, after: nil))
    }

    @Test(arguments: DirectorySite.Kind.allCases)
    func aFirstStartNeedsNoDiskOfItsOwn(kind: DirectorySite.Kind) {
        let host = Layout(testDescription: "", fstab: "UUID=1 / ext4\nUUID=3 /other xfs")
        let container = Layout(testDescription: "", fstab: "", system: Self.overlay)
        let volume = "2 1 8:1 /var/lib/docker/volumes/weed/_data /disk rw - ext4 /dev/sda1 rw"
        for content in [.missing, .unused, used(kind)] {
            #expect(host.site(kind, "", content).absence(after: nil) == nil)
            #expect(container.site(kind, volume, content).absence(after: nil) == nil)
        }
    }

    @Test func storedRecordsAreRead() {
        let records = SiteRecords(in: [Repository.fixtures + "/mounts"])
        #expect(
            records["/disk1/weed/"]
                == .init(
                    path: "/disk1/weed", id: "0b9f6a52-7c1e-4d0a-9a55-3f2f4c8e1d77",
                    mountPoint: "/disk1"))
        #expect(records["/idx"] == .init(path: "/idx", mountPoint: "/idx", boundDirectory: "/weed"))
        #expect(records["/state"] == .init(path: "/state", sharedMountPoint: "/state"))
    }
}
