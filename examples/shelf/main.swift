import Foundation
import Needles

let usage = """
    usage: shelf DIRECTORY add FILE...      store files of up to 2 GiB under their paths
           shelf DIRECTORY list [PREFIX]    print the size and path of each file
           shelf DIRECTORY get PATH         write a file to the standard output
           shelf DIRECTORY remove PATH...   remove all of these files or none, and free their space
           shelf DIRECTORY copy TARGET      copy the archive into a new directory
    """

struct Mistake: Error, CustomStringConvertible {
    let description: String
}

func add(_ path: String, to shelf: BlobStore) async throws {
    let file = try FileHandle(forReadingFrom: URL(filePath: path))
    defer { try? file.close() }
    let pieces = AsyncThrowingStream<Data, any Error> { try file.read(upToCount: 1 << 20) }
    try await shelf.put(contentsOf: pieces, forKey: path)
}

func run(_ command: String, _ words: [String], on shelf: BlobStore) async throws {
    switch (command, words.count) {
    case ("add", 1...):
        for path in words { try await add(path, to: shelf) }
    case ("list", 0...1):
        for try await item in shelf.items(prefix: words.first) { print(item.size, item.key) }
    case ("get", 1):
        guard let file = try await shelf.reader(forKey: words[0]) else {
            throw Mistake(description: "there is no file \(words[0])")
        }
        for try await piece in file { try FileHandle.standardOutput.write(contentsOf: piece) }
    case ("remove", 1...):
        try await shelf.write { batch in
            for path in words {
                batch.require(path, .present)
                batch.remove(path)
            }
        }
        // This program ends before the store would reclaim the space by itself.
        if shelf.reclaimableSize > shelf.fileSize / 3 { try await shelf.compact() }
    case ("copy", 1): try await shelf.copy(to: words[0])
    default: throw Mistake(description: usage)
    }
}

do {
    let words = CommandLine.arguments
    guard words.count >= 3 else { throw Mistake(description: usage) }
    let shelf = try await BlobStore.open(directory: words[1])
    try await run(words[2], Array(words[3...]), on: shelf)
    await shelf.close()
} catch {
    try? FileHandle.standardError.write(contentsOf: Data("\(error)\n".utf8))
    exit(1)
}
