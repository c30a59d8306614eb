/// The outcome of one directive.
package typealias DirectiveResult = Result<DirectiveReply, StepError>

extension Directive {
    /// The maximum number of directives in one call.
    package static let batchLimit = 1024
}
