import Bytes
import HTTPServer
import Raft
import WireMessages

@testable import HTTPClient
@testable import RaftNode

/// What other servers and masters send.
enum PeerTargets {
    static let all = [
        FuzzTarget(name: "answer", run: response), FuzzTarget(name: "message", run: message),
        FuzzTarget(name: "frame", run: frame), FuzzTarget(name: "raft", run: raft),
    ]

    /// The head of an answer, whose lines are read.
    static func response(_ input: ByteInput) {
        var input = input
        let hasBody = input.byte() % 2 == 0
        var buffer = ByteBuffer(bytes: input.all)
        while let head = try? ResponseHead.take(from: &buffer, hasBody: hasBody) {
            precondition((100...599).contains(head.status), "status \(head.status)")
            _ = head.headers
            _ = head.header("location")
        }
    }

    /// A message of gRPC: what is written of it reads as the same message.
    static func message(_ input: ByteInput) {
        var input = input
        switch input.byte() % 9 {
        case 0: check(MasterPb_Heartbeat.self, input.all)
        case 1: check(MasterPb_VolumeListResponse.self, input.all)
        case 2: check(VolumeServerPb_BatchDeleteResponse.self, input.all)
        case 3: check(VolumeServerPb_VolumeTailSenderResponse.self, input.all)
        case 4: check(VolumeServerPb_ReceiveFileRequest.self, input.all)
        case 5: check(VolumeServerPb_ShardOperation.self, input.all)
        case 6: check(VolumeServerPb_ReadShardsRequest.self, input.all)
        case 7: check(VolumeServerPb_ReceiveShardRequest.self, input.all)
        default: check(VolumeServerPb_VolumeServerStatusResponse.self, input.all)
        }
    }

    private static func check<Message: WireMessage>(_ type: Message.Type, _ bytes: [UInt8]) {
        guard let message = try? Message(serializedBytes: bytes) else { return }
        let written = message.serializedBytes()
        guard let again = try? Message(serializedBytes: written) else {
            preconditionFailure("\(type) cannot read what it wrote")
        }
        precondition(again.serializedBytes() == written, "\(type) changes when it is written")
    }

    /// A stream of frames between masters: the same frames however it is cut.
    ///
    /// The input is `step, (kind, length, payload) …`; then what is left, as it is.
    static func frame(_ input: ByteInput) {
        var input = input
        let step = Int(input.byte()) + 1
        var stream = ByteBuffer()
        var sent: [Frame] = []
        while let kind = Frame.Kind(rawValue: input.byte()) {
            let frame = Frame(kind: kind, payload: input.take(Int(input.byte())))
            frame.write(to: &stream)
            sent.append(frame)
        }
        stream.writeBytes(input.rest)
        let bytes = Array(stream.readableBytesView)
        let whole = frames(bytes, step: max(bytes.count, 1))
        precondition(whole.starts(with: sent), "\(sent) came as \(whole)")
        precondition(frames(bytes, step: step) == whole, "cutting changes the frames")
    }

    private static func frames(_ bytes: [UInt8], step: Int) -> [Frame] {
        var reader = FrameReader(awaitsPreface: false)
        var found: [Frame] = []
        for start in stride(from: 0, to: bytes.count, by: step) {
            reader.append(ByteBuffer(bytes: bytes[start..<min(start + step, bytes.count)]))
            do {
                while let frame = try reader.next() { found.append(frame) }
            } catch {
                return found
            }
        }
        return found
    }

    /// A message of consensus, and what its entries may carry.
    static func raft(_ input: ByteInput) {
        let bytes = input.all
        if let message = try? Message(decoding: bytes) {
            precondition(message.encoded == bytes, "\(message) is written in another way")
        }
        if let genesis = try? Genesis(decoding: bytes) {
            precondition(genesis.encoded == bytes, "\(genesis) is written in another way")
        }
        _ = Goodbye(decoding: bytes)
    }
}
