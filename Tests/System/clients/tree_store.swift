import Foundation
import Needles

// Prints the round of each folder in a store, and then stores a tree again and again until it is killed.
// Each folder is one batch, whose keys and values have the round, so that a part of a batch shows.
let (directory, tree) = (CommandLine.arguments[1], CommandLine.arguments[2])
let files = try FileManager.default.subpathsOfDirectory(atPath: tree).compactMap { path in
    FileManager.default.contents(atPath: "\(tree)/\(path)").map {
        (path: path, content: [UInt8]($0))
    }
}
let folders = Dictionary(grouping: files) {
    "/" + $0.path.split(separator: "/").dropLast().joined(separator: "/")
}
let store = try await BlobStore.open(directory: directory)

func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

var rounds: [String: Int] = [:]
for (folder, files) in folders {
    let stored = try await store.value(forKey: folder)
    let round = stored.flatMap { Int(String(decoding: $0, as: UTF8.self)) } ?? 0
    var found: [String: [UInt8]] = [:]
    for try await entry in store.items(prefix: folder + ":").entries {
        found[entry.key] = entry.value
    }
    let expected = round == 0 ? [] : files.map { ("\(folder):\(round):\($0.path)", $0.content) }
    precondition(
        found == Dictionary(uniqueKeysWithValues: expected), "\(folder) is not at round \(round)")
    rounds[folder] = round
    say("has \(round) \(folder)")
}
say("writes")
try await withThrowingDiscardingTaskGroup { group in
    for (folder, files) in folders {
        group.addTask { [first = rounds[folder] ?? 0] in
            for old in first... {
                try await store.write { batch in
                    batch.require(folder, old == 0 ? .absent : .equal(to: "\(old)".utf8))
                    batch.put("\(old + 1)".utf8, forKey: folder)
                    for file in files {
                        batch.remove("\(folder):\(old):\(file.path)")
                        batch.put(file.content, forKey: "\(folder):\(old + 1):\(file.path)")
                    }
                }
                say("stored \(old + 1) \(folder)")
            }
        }
    }
}
