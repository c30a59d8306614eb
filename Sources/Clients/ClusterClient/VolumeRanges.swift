import Model

extension [VolumeID] {
    /// The ids with consecutive ones joined: `1-5, 7`.
    package var ranges: String {
        var parts: [(first: VolumeID, last: VolumeID)] = []
        for id in sorted() {
            if let last = parts.last?.last, last + 1 == id {
                parts[parts.count - 1].last = id
            } else {
                parts.append((id, id))
            }
        }
        return parts.map { $0.first == $0.last ? "\($0.first)" : "\($0.first)-\($0.last)" }
            .joined(separator: ", ")
    }
}
