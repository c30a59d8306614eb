import Access

extension UploadLimits {
    /// Reads the limits that an assign asks for in its token, or returns `nil` if it asks for none.
    ///
    /// `count` is the number of ids that it assigns, and `keys` are the keys for write tokens.
    init?(_ parameters: Parameters, count: UInt64, keys: @autoclosure () -> TokenKeys)
        throws(ParameterError)
    {
        let flag = parameters["uploadOnly"]
        let size = parameters.all("maxBytes").first
        let types = parameters.all("types")
        let isFlagSet = !flag.isEmpty && flag != "false"
        guard isFlagSet || size != nil || !types.isEmpty else {
            return nil
        }
        func require(_ condition: Bool, _ text: String) throws(ParameterError) {
            guard condition else { throw ParameterError(description: text) }
        }
        self.init(maxBytes: size.flatMap { UInt64($0) })
        try require(
            flag.isEmpty || flag == "true",
            "uploadOnly must be true, which maxBytes and types imply")
        try require(size == nil || maxBytes != nil, "maxBytes must be a number of bytes")
        try require(count == 1, "a token with limits is for one file: leave out count")
        try require(
            keys().isRequired,
            "limits need write tokens: set and enforce jwt.signing.key in security.toml")
        guard !types.isEmpty else { return }
        let patterns = types.flatMap { $0.split { ", ".contains($0) } }.map(
            String.init)
        try require(
            (1...Self.typeLimit).contains(patterns.count) && patterns.allSatisfy(Self.isPattern),
            "types must be up to \(Self.typeLimit) content types, such as image/png,video/*; write + as %2B"
        )
        self.types = patterns
    }
}
