import Bytes
import Model
import Needles
import Testing

@testable import Backup

@Suite struct ChunkedRestoreTests {
    @Test(arguments: [[2, 2], [1, 2], [1, 1]] as [[VolumeID]])
    func anInterruptedRestoreLeavesNoManifestWithoutItsChunks(_ volumes: [VolumeID]) async throws {
        let world = try BackupWorld()
        for id: VolumeID in [1, 2] { try world.cluster.create(VolumeInfo(id: id)) }
        let manifest = FileID(volume: 1, key: 9, cookie: 7)
        let chunks = volumes.enumerated().map {
            FileID(volume: $1, key: NeedleKey($0 + 1), cookie: 7)
        }
        try await store(chunks, as: manifest, in: world.cluster)
        _ = try await world.backUp()
        var options = RestoreOptions()
        options.addsMissing = true

        for limit in 0... {
            let target = try ModelCluster(id: "second")
            let steps = Steps(limit: limit)
            func has(_ id: FileID) -> Bool {
                (try? target.volume(id.volume).isLive(id.key)) == true
            }
            try? await world.restore(1, files: [manifest], into: target, options, steps: steps)
            #expect(!has(manifest) || chunks.map(has) == [true, true], "stopped at step \(limit)")
            try await world.restore(1, files: [manifest], into: target, options)
            #expect(has(manifest) && chunks.map(has) == [true, true])
            if !steps.hasStopped { break }
        }
    }

    private func store(_ chunks: [FileID], as manifest: FileID, in cluster: ModelCluster)
        async throws
    {
        for chunk in chunks {
            _ = try await cluster.volume(chunk.volume).put([1], at: chunk.key, cookie: chunk.cookie)
        }
        let list = chunks.enumerated().map { #"{"fid":"\#($1)","offset":\#($0),"size":1}"# }
        let json = #"{"size":\#(chunks.count),"chunks":[\#(list.joined(separator: ","))]}"#
        var content = NeedleContent(body: .bytes(ByteBuffer(bytes: Array(json.utf8))))
        content.isChunkManifest = true
        let volume = try cluster.volume(manifest.volume)
        let result: Result<WriteReceipt, NeedleError> = await withCheckedContinuation { done in
            volume.write(manifest.key, cookie: manifest.cookie, content) {
                done.resume(returning: $0)
            }
        }
        _ = try result.get()
    }
}
