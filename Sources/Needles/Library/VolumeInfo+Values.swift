public import Model

extension VolumeInfo {
    /// The number of live values; `fileCount` also counts replaced and removed ones until a vacuum.
    ///
    /// A value that has just expired may still be counted.
    public var valueCount: Int { Int(clamping: fileCount - min(fileCount, deleteCount)) }
}
