import Foundation
import Needles

let usage = """
    usage: shelf DIRECTORY add FILE...     store files of up to 2 GiB, and print their keys
           shelf DIRECTORY list            print the key, size and name of each file
           shelf DIRECTORY get KEY         write a file to the standard output
           shelf DIRECTORY remove KEY...   remove files, and free their space
    """

struct Mistake: Error, CustomStringConvertible {
    let description: String
}

func key(_ word: String) throws -> UInt64 {
    guard let key = UInt64(word) else { throw Mistake(description: "\(word) is not a key") }
    return key
}

func add(_ path: String, to volume: Volume) async throws {
    let url = URL(filePath: path)
    let file = try FileHandle(forReadingFrom: url)
    defer { try? file.close() }
    let pieces = AsyncThrowingStream<Data, any Error> { try file.read(upToCount: 1 << 20) }
    let key = volume.info.maxKey + 1
    try await volume.put(
        contentsOf: pieces, at: key, metadata: .init(name: url.lastPathComponent), if: .absent)
    print(key)
}

func run(_ command: String, _ words: [String], on volume: Volume) async throws {
    switch (command, words.count) {
    case ("add", 1...):
        for path in words { try await add(path, to: volume) }
    case ("list", 0):
        for try await key in volume.keys() {
            guard let file = try await volume.reader(at: key) else { continue }
            print(key, file.size, file.metadata.name ?? "")
        }
    case ("get", 1):
        guard let file = try await volume.reader(at: key(words[0])) else {
            throw Mistake(description: "no file has the key \(words[0])")
        }
        for try await piece in file { try FileHandle.standardOutput.write(contentsOf: piece) }
    case ("remove", 1...):
        var batch = Volume.Batch()
        for word in words { batch.removeValue(at: try key(word)) }
        try await volume.commit(batch)
        if volume.info.garbageRatio > 0.3 { try await volume.vacuum() }
    default: throw Mistake(description: usage)
    }
}

do {
    let words = CommandLine.arguments
    guard words.count >= 3 else { throw Mistake(description: usage) }
    try await VolumeStore.withStore(directory: words[1]) { store in
        try await run(words[2], Array(words[3...]), on: store.openVolume(1))
    }
} catch {
    try? FileHandle.standardError.write(contentsOf: Data("\(error)\n".utf8))
    exit(1)
}
