import Glibc
import Locks
import Model
import Platform
import Testing

@testable import Needles

/// A store with ``StoreConfiguration/mapsDataFiles``, whose keys 1 to 3 have been read once.
private final class MappedStore {
    let scratch = Scratch()
    let disk = FaultyDisk(showsDescriptors: true)
    let store: VolumeStore
    let volume: Volume

    init(size: Int, maps: Bool = true) throws {
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 1)
        ])
        configuration.disk = disk
        configuration.sync = .none
        configuration.checkpointSeconds = 86_400
        if maps { configuration.mapsDataFiles = true }
        store = try VolumeStore(configuration, logger: quiet)
        volume = try store.openOrCreate(1)
        for key: NeedleKey in 1...3 {
            try volume.put(key, pattern(key, size), cookie: 0)
            #expect(try volume.blockingValue(at: key) == pattern(key, size))
        }
    }

    deinit { store.close() }

    var readCount: Int { disk.count(.read, "1.dat") + disk.cachedReads.withLock { $0.count } }

    var isMapped: Bool {
        let maps = (try? PosixDisk().open("/proc/self/maps", .read).bytes(at: 0, count: 1 << 22))
        return String(decoding: maps ?? [], as: UTF8.self).split(separator: "\n").contains {
            $0.split(separator: " ").contains(scratch.file("1.dat")[...])
        }
    }

    func truncate(to length: Int) {
        let result = unsafe Glibc.truncate(scratch.file("1.dat"), length)
        #expect(result == 0)
    }
}

@Suite struct MappingTests {
    @Test(arguments: [100, 10_000, 100_000], [false, true])
    func `only the option spares a cached value its read`(size: Int, maps: Bool) async throws {
        let mapped = try MappedStore(size: size, maps: maps)
        let reads = mapped.readCount
        #expect(try mapped.volume.blockingValue(at: 1) == pattern(1, size))
        #expect(try await mapped.volume.value(at: 3) == pattern(3, size))
        var total = 0
        try await mapped.volume.forEachValue { total += $1.byteCount }
        #expect(total == 3 * size)
        #expect((mapped.readCount == reads) == maps && mapped.isMapped == maps)
        try await mapped.volume.put(pattern(9, size), at: 1)
        try await mapped.volume.vacuum()
        for _ in 0..<2 { #expect(try await mapped.volume.value(at: 1) == pattern(9, size)) }
    }

    @Test func `a closed store maps nothing, even while its volume is held`() throws {
        let mapped = try MappedStore(size: 10_000)
        #expect(mapped.isMapped)
        mapped.store.close()
        #expect(!mapped.isMapped)
        #expect(throws: NeedleError.closed(1)) { try mapped.volume.blockingValue(at: 1) }
    }

    /// A cut within a page leaves zeros, and one before the page raises the signal.
    @Test(arguments: [100, 10_000, 100_000])
    func `a truncated file gives an error`(size: Int) async throws {
        for call in 0..<3 {
            let mapped = try MappedStore(size: size)
            mapped.truncate(to: size + 100)
            #expect(try mapped.volume.blockingValue(at: 1) == pattern(1, size))
            let error = await #expect(throws: NeedleError.self) {
                if call == 0 { _ = try mapped.volume.blockingValue(at: 3) }
                if call == 1 { _ = try await mapped.volume.value(at: 3) }
                if call == 2 { try await mapped.volume.forEachValue { _, _ in } }
            }
            if case .damaged? = error {} else { Issue.record("call \(call): \(error as Any)") }
        }
    }

    /// A bad sector raises the same signal as a page that was cut off, and then fails the read.
    @Test func `a bad sector gives its error`() throws {
        let mapped = try MappedStore(size: 10_000)
        mapped.truncate(to: 4096)
        mapped.disk.fail(.read, ".dat", code: EIO, forever: true)
        let error = #expect(throws: NeedleError.self) { try mapped.volume.blockingValue(at: 3) }
        #expect(error?.errorNumber == EIO)
    }

    @Test func `a changed byte gives an error`() throws {
        let mapped = try MappedStore(size: 10_000)
        try mapped.scratch.edit("1.dat") { $0[5000] ^= 1 }
        #expect(throws: NeedleError.self) { try mapped.volume.blockingValue(at: 1) }
    }

    /// Survives a fault of the library, and then causes one of its own.
    private static func faultTwice() throws {
        do {
            let mapped = try MappedStore(size: 10_000)
            mapped.truncate(to: 0)
            guard (try? mapped.volume.blockingValue(at: 3)) == nil else { exit(2) }
        }
        _ = unsafe write(STDERR_FILENO, "survived", 8)
        let page = unsafe mmap(nil, 4096, PROT_READ, MAP_SHARED, fileno(tmpfile()), 0)
        exit(unsafe page?.load(as: UInt8.self) == 0 ? 3 : 4)
    }

    @Test func `the program's handler gets its own faults, and no other`() async {
        let result = await #expect(
            processExitsWith: .exitCode(42), observing: [\.standardErrorContent]
        ) {
            var action = sigaction()
            action.sa_flags = SA_SIGINFO
            unsafe action.__sigaction_handler.sa_sigaction = { _, info, _ in
                _exit(unsafe info?.pointee.si_code == CInt(BUS_ADRERR) ? 42 : 5)
            }
            unsafe sigaction(SIGBUS, &action, nil)
            try MappingTests.faultTwice()
        }
        #expect(result?.standardErrorContent == Array("survived".utf8))
    }

    @Test func `without a handler, the program's own fault still ends it`() async {
        let result = await #expect(
            processExitsWith: .signal(SIGBUS), observing: [\.standardErrorContent]
        ) {
            signal(SIGBUS, SIG_DFL)
            try MappingTests.faultTwice()
        }
        #expect(result?.standardErrorContent == Array("survived".utf8))
    }

    @Test func `a thread that blocks the signal does not use the mapping`() async {
        await #expect(processExitsWith: .success) {
            var signals = sigset_t()
            unsafe sigfillset(&signals)
            unsafe pthread_sigmask(SIG_BLOCK, &signals, nil)
            let mapped = try MappedStore(size: 10_000)
            mapped.truncate(to: 0)
            #expect(throws: NeedleError.self) { try mapped.volume.blockingValue(at: 3) }
        }
    }
}
