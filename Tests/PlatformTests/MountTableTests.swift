import Testing

@testable import Platform

@Suite struct MountTableTests {
    @Test(arguments: [
        ("/absent/one/weed", "/absent/one"), ("/absent//one", "/absent/one"),
        ("/absent/one2/weed", nil), ("/absent/two/weed", nil), ("/absent/a b/weed", "/absent/a b"),
        ("/absent/old/weed", nil), ("/absent", nil),
    ])
    func onlyPathsOnUnmountedDisksAreFound(path: String, point: String?) {
        let table = MountTable(
            wanted: """
                UUID=1 / ext4 defaults 0 1
                UUID=2\t/absent/one/\txfs\tnofail
                UUID=3 /absent/two/ xfs nofail
                UUID=4 /absent/a\\040b xfs nofail
                #UUID=5 /absent/old xfs nofail
                /swap none swap sw
                """, mounted: "/dev/sdc /absent/two xfs rw 0 0\n")
        #expect(table.bareMountPoint(above: path) == point)
    }

    @Test func aTableMayHaveWindowsLineEnds() {
        let table = MountTable(wanted: "# disks\r\nUUID=2 /absent/one xfs\r\n", mounted: "")
        #expect(table.bareMountPoint(above: "/absent/one/weed") == "/absent/one")
    }
}
