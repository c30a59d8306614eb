"""The releases, oldest first, each with its commit; the second had no number."""

RELEASES = {
    "0.1.0": "c22200f",
    "de21006": "de21006",
    "0.2.0": "1ff4f88",
    "0.3.0": "f1ba986d",
    "0.4.0": "1014c485",
    "0.5.0": "3a88cd4b",
    "0.6.0": "6faf7fa2",
    "0.7.0": "39fd79a6",
}
# A rolling upgrade starts from this release only.
LATEST = list(RELEASES)[-1]


def since(first: str) -> list[str]:
    """Returns a release and all later ones."""
    names = list(RELEASES)
    return names[names.index(first):]
