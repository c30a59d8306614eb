import BucketMessages

/// The header of a lifecycle document that limits transitions; Terraform waits until it reads back.
enum TransitionSize: String {
    case standard = "all_storage_classes_128K"
    case varying = "varies_by_storage_class"

    private static let name = "x-amz-transition-default-minimum-object-size"

    init(_ call: S3Call) throws {
        guard let size = Self(rawValue: call[Self.name] ?? Self.standard.rawValue) else {
            throw S3Error(
                .invalidArgument,
                "\(Self.name) must be \(Self.standard.rawValue) or \(Self.varying.rawValue)")
        }
        self = size
    }

    init(stored document: [UInt8]) {
        let mark = Self.varying.mark.utf8
        self = document.suffix(mark.count).elementsEqual(mark) ? .varying : .standard
    }

    /// The comment that ends the stored document, so that both change in one step.
    var mark: String { self == .standard ? "" : "<!--\(rawValue)-->" }

    var header: ObjectHeader { ObjectHeader(Self.name, rawValue) }
}
