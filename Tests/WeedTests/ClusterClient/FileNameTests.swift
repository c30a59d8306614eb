@testable import ClusterClient
import Testing

@testable import Program

@Suite("Names of downloaded files")
struct FileNameTests {
    @Test func namesOfAServersFilesAreReserved() {
        for name in [
            "1.dat", "pics_7.2.lmdb.copy-lock", "7.lmdb", "7.torn-8-9", "7.displaced-1", "7.ec13",
            "7.vif.tmp", "x.incoming", "volume.lock", "missing-volumes", "volume-inventory", "raft",
            "space.reserve", "copies.owed", "security.yaml",
        ] { #expect(StoreFiles.isReserved(name), "\(name)") }
        for name in ["IMG_1.jpg", "a.dat", "1.dat-3,01637037d6", "notes"] {
            #expect(!StoreFiles.isReserved(name), "\(name)")
        }
    }

    @Test func aLongNameMakesRoomForItsFileID() {
        let name = Downloader.name(String(repeating: "ü", count: 127), with: "3,01637037d6")
        #expect(name == String(repeating: "ü", count: 121) + "-3,01637037d6")
    }
}
