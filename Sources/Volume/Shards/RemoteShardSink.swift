import Model
import PeerCalls
import Platform
import RPC
import ReplicaControl
package import Shards
import Locks
import WireMessages

/// Streams a shard from a worker thread to another server, over a connection of its own.
final class RemoteShardSink: ShardSink {
    private typealias Message = VolumeServerPb_ReceiveShardRequest

    /// The maximum number of messages that wait for the connection.
    private static let window = 2
    /// How long the receiver may take to accept a message, or to make the shard durable.
    private static let timeout = Duration.seconds(300)

    /// What the call's task tells the thread.
    private final class Call: Sendable {
        /// Signaled for each message that may be queued, and at the end.
        let wakeups = Semaphore()
        let result = Mutex<Result<ShardReply, StepError>?>(nil)
    }

    private let server: PeerAddress
    private let call: Call
    private let queue: AsyncStream<Message>.Continuation
    private let task: Task<Void, Never>

    init(_ upload: ShardUpload, to server: PeerAddress, over channels: PeerChannels) {
        let call = Call()
        let (messages, queue) = AsyncStream.makeStream(of: Message.self)
        self.server = server
        self.call = call
        self.queue = queue
        queue.yield(Message(upload))
        for _ in 1..<RemoteShardSink.window { call.wakeups.signal() }
        task = Task {
            var result: Result<ShardReply, StepError>?
            do throws(PeerError) {
                result = try await channels.stream(server) { client in
                    try await client.clientStreaming(VolumeServerPb_Shards.receiveShard) { writer in
                        for await message in messages {
                            try await writer.write(message)
                            call.wakeups.signal()
                        }
                    }
                }.result?.mapError { StepError($0.kind, "\(server): \($0)") }
            } catch {
                result = .failure(StepError(call: error))
            }
            let last = result ?? .failure(StepError(.failed, "\(server) did not confirm a shard"))
            call.result.withLock { $0 = last }
            call.wakeups.signal()
        }
    }

    deinit { cancel() }

    func append(_ pages: [UInt8]) throws(StepError) {
        guard try !isStored() else {
            throw StepError(.failed, "\(server) confirmed a shard before it had all of it")
        }
        try wait()
        queue.yield(.with { $0.pages = pages })
    }

    func finish(_ encoding: Encoding) throws(StepError) {
        queue.yield(.with { $0.encoding = encoding.bytes })
        queue.finish()
        while try !isStored() { try wait() }
    }

    func cancel() { task.cancel() }

    /// Returns whether the receiver has confirmed the shard, or throws the failure of the call.
    private func isStored() throws(StepError) -> Bool {
        try call.result.withLock { $0 }?.get() != nil
    }

    /// Waits for the next signal from the call's task, and cancels the call if none comes in time.
    private func wait() throws(StepError) {
        guard !call.wakeups.wait(RemoteShardSink.timeout) else { return }
        cancel()
        throw StepError(.unreachable, "\(server) stopped responding while it received a shard")
    }
}

extension VolumeServerPb_ReceiveShardRequest {
    /// Creates the first message of a stream.
    init(_ upload: ShardUpload) {
        self.init()
        id =
            ShardID(volume: upload.volume.id, encoding: upload.encoding.id, number: upload.number)
            .message
        collection = upload.volume.collection
        diskType = upload.diskType
        encoding = upload.encoding.bytes
        isFirstWrite = upload.isFirst
    }

    /// The shard that a stream's first message describes; `nil` if the message is invalid.
    package var upload: ShardUpload? {
        guard let encoding = Encoding(bytes: encoding), VolumeName.isValid(collection: collection)
        else { return nil }
        return ShardUpload(
            volume: VolumeName(collection: collection, id: id.volumeID), diskType: diskType,
            number: Int(id.number), encoding: encoding, isFirst: isFirstWrite)
    }
}
