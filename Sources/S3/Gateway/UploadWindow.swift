/// Decides how many chunks a gateway's uploads may have in flight, beside one for each upload.
///
/// Chunks that wait for a sync share it, but on a slow link they only delay each other until all time
/// out. So the window grows while chunks are acknowledged quickly, and shrinks when they are not.
struct UploadWindow {
    /// The largest size, whose chunks stay within what one volume lets wait.
    private static let largestSize = 12
    private static let quickTime = Duration.seconds(1)
    private static let slowTime = Duration.seconds(2)

    private var size = 2
    private var inFlight = 0

    /// Counts one more chunk, if there is room for it.
    mutating func admit() -> Bool {
        guard inFlight < size else { return false }
        inFlight += 1
        return true
    }

    /// Notes the end of a chunk; one always has room, because only a chunk can show that times are better.
    mutating func end(after time: Duration) {
        inFlight -= 1
        if time < Self.quickTime { size = min(size + 1, Self.largestSize) }
        if time > Self.slowTime { size = max(size / 2, 1) }
    }
}
