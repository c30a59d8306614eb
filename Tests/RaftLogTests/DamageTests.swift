import Foundation
import LMDB
import Platform
import Raft
import Testing

@testable import RaftLog

@Suite struct DamageTests {
    private func filled() throws -> MasterDirectory {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.pledge(log.genesis())
            try log.setAdvertise(
                AdvertiseRecord(address: "h:1", version: 1, date: 1, source: .flags))
            for index in UInt64(2)...20 {
                try log.persist([
                    PersistBatch(
                        entries: [
                            Entry(
                                index: index, term: 1, type: 1,
                                payload: [UInt8](repeating: UInt8(index), count: 60))
                        ],
                        hardState: HardState(term: 1, vote: log.nodeID, commit: index))
                ])
                #expect(try log.last.index == index)
            }
            try log.saveSnapshot(
                log.snapshot(at: 20, [UInt8](repeating: 0xBB, count: 40)), compactTo: 0)
        }
        return directory
    }

    @Test func `a flipped bit in any byte of a stored entry is found and nothing is cut`() throws {
        let directory = try filled()
        let image = try directory.bytes(directory.data)
        var entry: [UInt8] = []
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log") else { return }
            entry = try txn.reading.value(for: 13, in: log) ?? []
        }
        try #require(entry.count > 60)
        // Copy-on-write leaves old images of a leaf behind: flip in every one.
        let places = image.indices.filter { image[$0...].starts(with: entry) }
        #expect(!places.isEmpty)
        for offset in entry.indices {
            var damaged = image
            for place in places { damaged[place + offset] ^= 1 << UInt8(offset % 8) }
            try directory.store(damaged, at: directory.data)
            let error = openingFailure(directory)
            guard case .damaged(directory.data, "log entry 13", _, _) = error else {
                Issue.record("offset \(offset): \(String(describing: error))")
                continue
            }
            #expect(try directory.bytes(directory.data) == damaged, "a refused log is left alone")
        }
        try directory.store(image, at: directory.data)
        try directory.withLog { log throws in #expect(try log.last.index == 20) }
    }

    @Test func `a flipped bit anywhere in the file is found or does no harm`() throws {
        let directory = try filled()
        let image = try directory.bytes(directory.data)
        func contents() throws -> (LogImage, AdvertiseRecord?) {
            try directory.withLog { log throws in (try log.load(), try log.advertise) }
        }
        let whole = try contents()
        let seed = UInt64.random(in: 0 ... .max)
        var random = SeededGenerator(seed: seed)
        // every bit of both transaction numbers, and many others
        var places = [144, 4240].flatMap { first in (0..<64).map { (first + $0 / 8, $0 % 8) } }
        // A corrupt name once made the snapshot's table look empty, as at byte 36,695.
        let name: [UInt8] = [2, 0, 2, 0] + Array("sm".utf8)
        let ends = image.ranges(of: name).map { $0.upperBound - 1 }
        try #require(!ends.isEmpty)
        places += (ends + [36_695]).flatMap { place in (0..<8).map { (place, $0) } }
        for _ in 0..<1500 {
            places.append(
                (
                    Int.random(in: 0..<image.count, using: &random),
                    Int.random(in: 0..<8, using: &random)
                ))
        }
        for (index, (place, bit)) in places.enumerated() {
            var damaged = image
            damaged[place] ^= 1 << UInt8(bit)
            try directory.store(damaged, at: directory.data)
            do {
                let found = try contents()
                #expect(
                    found.0 == whole.0 && found.1 == whole.1,
                    "seed \(seed): bit \(bit) of byte \(place)")
                #expect(index >= 128, "bit \(bit) of the transaction at \(place) is not missed")
            } catch {
                #expect("\(error)".contains(directory.data), "\(error)")
            }
        }
    }

    @Test func `the error says what was expected and what was found`() throws {
        let directory = try filled()
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log"), var value = try txn.reading.value(for: 13, in: log) else {
                return
            }
            value[30] ^= 0x40
            unsafe try txn.put(value.span.bytes, for: 13, in: log)
        }
        let text = try #require(openingFailure(directory)?.description)
        #expect(text.hasPrefix("\(directory.data): log entry 13: expected checksum "))
        #expect(
            text.hasSuffix(
                " computed; nothing was changed. A corrupt record is never truncated, because it may "
                    + "have been acknowledged. Keep the directory and check the disk. If other "
                    + "masters are left, run weed raft reset and start with -peers=<one of them>. If this "
                    + "was the only one, run weed raft reset and then weed raft adopt, which loses no "
                    + "file; see \"All masters are lost\" in the manual"
            ))
    }

    @Test func noDamageAdvisesARestore() {
        let errors = [
            RaftLogError(.truncated(path: "data.mdb", expected: 8192, found: 100)),
            .unreadableIdentity(path: "IDENTITY", reason: "empty"),
        ]
        for text in errors.map(\.description) {
            #expect(text.hasSuffix(LostStateAdvice.text) && !text.contains("restore"))
        }
    }

    @Test func `a missing, moved or foreign entry breaks the chain`() throws {
        var directory = try filled()
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log") else { return }
            try txn.delete(13, in: log)
        }
        #expect(record(openingFailure(directory)) == "log: entry 13/entry 14")

        directory = try filled()
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log"), let value = try txn.reading.value(for: 12, in: log)
            else { return }
            unsafe try txn.put(value.span.bytes, for: 13, in: log)
        }
        #expect(record(openingFailure(directory))?.hasPrefix("log entry 13: checksum") == true)

        // A whole entry of another log at the same index: only the chain tells.
        directory = try filled()
        let other = try MasterDirectory()
        try other.withLog { log throws in
            try log.grow(to: 20)
        }
        var foreign: [UInt8] = []
        try other.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log") else { return }
            foreign = try txn.reading.value(for: 13, in: log) ?? []
        }
        #expect(!foreign.isEmpty)
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log") else { return }
            unsafe try txn.put(foreign.span.bytes, for: 13, in: log)
        }
        #expect(record(openingFailure(directory))?.hasPrefix("log entry 13: to follow") == true)
    }

    @Test(
        arguments: [
            "node_id", "hard_state", "first_index", "version", "phase", "cluster_id", "epoch",
        ])
    func `a flipped bit in a meta record is found`(name: String) throws {
        let directory = try filled()
        let key = Array(name.utf8)
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let meta = table("meta"),
                var value = unsafe try txn.reading.value(for: key.span.bytes, in: meta)
            else { return }
            value[value.count - 1] ^= 0x10
            unsafe try txn.put(value.span.bytes, for: key.span.bytes, in: meta)
        }
        #expect(
            record(openingFailure(directory))?.hasPrefix("meta record \(name): checksum") == true)
    }

    @Test(arguments: ["advertise", "epoch", "snapshot"])
    func `a record whose name is damaged is missed`(name: String) throws {
        let directory = try filled()
        let name = Array(name.utf8)
        var image = try directory.bytes(directory.data)
        // Copy-on-write leaves old images of a leaf behind: flip in every one.
        for place in 0..<image.count - name.count
        where image[place] == name[0] && Array(image[place..<place + name.count]) == name {
            image[place + name.count - 1] ^= 1
        }
        try directory.store(image, at: directory.data)
        #expect(record(openingFailure(directory))?.contains("records with known names") == true)
    }

    @Test func `a flipped bit in the snapshot is found`() throws {
        let directory = try filled()
        let key = Array("snapshot".utf8)
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let states = table("sm"),
                var value = unsafe try txn.reading.value(for: key.span.bytes, in: states)
            else { return }
            value[20] ^= 1
            unsafe try txn.put(value.span.bytes, for: key.span.bytes, in: states)
        }
        #expect(record(openingFailure(directory))?.hasPrefix("snapshot: checksum") == true)
    }

    @Test func `a state ahead of a log that lost its end is found`() throws {
        let directory = try filled()
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let log = table("log") else { return }
            try txn.delete(20, in: log)
        }
        #expect(record(openingFailure(directory)) == "hard_state: commit up to 19/20")
    }

    private func record(_ error: RaftLogError?) -> String? {
        guard case .damaged(_, let record, let expected, let found) = error else { return nil }
        return "\(record): \(expected)/\(found)"
    }
}
