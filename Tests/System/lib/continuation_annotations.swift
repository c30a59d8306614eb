// Tells the thread sanitizer that a task runs after whatever resumed its continuation.
//
// The runtime leaves that out when a continuation is resumed before its task could suspend, and the
// sanitizer then reports a race for the value that was handed over. In a sanitized build, these
// functions take the place of those in the standard library.

@_silgen_name("__tsan_acquire") private func acquire(_ address: UnsafeRawPointer?)

/// The address that the resuming thread has released.
private func currentTask() -> UnsafeRawPointer? {
    withUnsafeCurrentTask { unsafeBitCast($0, to: UnsafeRawPointer?.self) }
}

/// Replaces `withCheckedContinuation`.
@_silgen_name("$ss23withCheckedContinuation9isolation8function_xScA_pSgYi_SSyScCyxs5NeverOGXEtYalF")
public func annotated<T>(
    isolation: isolated (any Actor)?, function: String,
    _ body: (CheckedContinuation<T, Never>) -> Void
) async -> sending T {
    defer { acquire(currentTask()) }
    return await withUnsafeContinuation {
        body(CheckedContinuation(continuation: $0, function: function))
    }
}

/// Replaces `withCheckedThrowingContinuation`.
@_silgen_name(
    "$ss31withCheckedThrowingContinuation9isolation8function_xScA_pSgYi_SSyScCyxs5Error_pGXEtYaKlF")
public func annotatedThrowing<T>(
    isolation: isolated (any Actor)?, function: String,
    _ body: (CheckedContinuation<T, any Error>) -> Void
) async throws -> sending T {
    defer { acquire(currentTask()) }
    return try await withUnsafeThrowingContinuation {
        body(CheckedContinuation(continuation: $0, function: function))
    }
}
