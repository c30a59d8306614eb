import Model
import Platform

extension String {
    /// The string percent-encoded for use in a URL query.
    package var queryEscaped: String {
        PercentEncoding.encode(PathText.bytes(self), keeping: \.isUnreserved)
    }
}
