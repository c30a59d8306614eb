import TestSupport
import Testing

/// Replays the fuzzer's corpus, so that a change is checked against it without the fuzzer's build.
@Suite struct CorpusTests {
    @Test(arguments: FuzzTarget.all.map(\.name))
    func `no input of the corpus breaks its target`(name: String) async throws {
        let target = try #require(FuzzTarget.all.first { $0.name == name })
        let count = try await onThread {
            let corpus = try TemporaryDirectory("corpus")
            try Script.run(Repository.root + "/tools/lib/fuzz-corpus", [name, corpus.path])
            let inputs = Files.names(in: corpus.path)
            // A target traps on a violation, as the fuzzer expects.
            for input in inputs {
                target.run(ByteInput(try #require(Files.read(corpus.file(input)))))
            }
            return inputs.count
        }
        #expect(count > 0, "the target has no corpus: run `tools/dev/fuzz --save 10 \(name)`")
    }
}
