import Glibc
import Platform
import TestSupport
import Testing

/// A file that is cut off under its map answers reads as one does whose disk fails.
@Suite struct MappedFilesTests {
    /// Reads a page of a mapped file that is not there any more.
    private static func readLostPage(_ path: String) {
        let file = unsafe open(path, O_RDWR | O_CREAT, 0o644)
        ftruncate(file, 8192)
        let map = unsafe mmap(nil, 8192, PROT_READ, MAP_SHARED, file, 0)
        ftruncate(file, 0)
        let byte = unsafe map?.load(fromByteOffset: 5000, as: UInt8.self)
        exit(byte == nil ? 2 : 3)
    }

    @Test(arguments: ["photos_3.1.lmdb", "photos_3.1.lmdb-lock", "data.mdb-lock"])
    func `what can be made anew is removed and named`(name: String) async throws {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/" + name
        let result = try await ExitTestInput(path: path).pass {
            await #expect(
                processExitsWith: .signal(SIGBUS), observing: [\.standardErrorContent]
            ) {
                let path = try ExitTestInput.take().path
                MappedFiles.watch()
                MappedFilesTests.readLostPage(path)
            }
        }
        #expect(unsafe access(path, F_OK) != 0)
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(
            text.contains(
                "weed: I/O error reading \(path): exiting; the file was removed, and the "
                    + "next start rebuilds it\n"))
    }

    @Test func `another file is named and stays`() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/data.mdb"
        let result = try await ExitTestInput(path: path).pass {
            await #expect(
                processExitsWith: .signal(SIGBUS), observing: [\.standardErrorContent]
            ) {
                let path = try ExitTestInput.take().path
                MappedFiles.watch()
                MappedFilesTests.readLostPage(path)
            }
        }
        #expect(unsafe access(path, F_OK) == 0)
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(
            text.contains("weed: I/O error reading \(path): exiting; the file is unchanged"))
    }

    @Test func `a signal that somebody sent removes nothing`() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/3.1.lmdb"
        try await ExitTestInput(path: path).pass {
            await #expect(processExitsWith: .signal(SIGBUS)) {
                let path = try ExitTestInput.take().path
                MappedFiles.watch()
                let file = unsafe open(path, O_RDWR | O_CREAT, 0o644)
                ftruncate(file, 8192)
                _ = unsafe mmap(nil, 8192, PROT_READ, MAP_SHARED, file, 0)
                kill(getpid(), SIGBUS)
                while true { pause() }
            }
        }
        #expect(unsafe access(path, F_OK) == 0)
    }
}
