"""A bar chart of throughput relative to SeaweedFS, as SVG."""

import math
from dataclasses import dataclass
from html import escape

WIDTH, LABELS, PLOT = 820, 350, 410
TOP, ROW = 56, 26
FASTER, SLOWER = "#2b6cb0", "#c05621"
LEGEND = "Bars: ratio of medians. Lines: lowest to highest ratio of any two samples."


@dataclass
class Bar:
    """The ratio of the medians, and the lowest and highest ratio of any two samples."""

    title: str
    ratio: float
    low: float
    high: float


def svg(title: str, bars: list[Bar]) -> str:
    """The chart, on a white background so that it is readable in dark themes too."""
    limit = math.ceil(max(bar.high for bar in bars))
    bottom = TOP + ROW * len(bars)
    height = bottom + 30

    def x(ratio: float) -> int:
        return LABELS + round(ratio / limit * PLOT)

    size = f'width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}"'
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13" fill="#1a202c">',
        f'<rect width="{WIDTH}" height="{height}" fill="#fff"/>',
        f'<text x="12" y="22" font-size="15" font-weight="bold">{escape(title)}</text>',
        f'<text x="12" y="41" fill="#4a5568">{LEGEND}</text>',
    ]
    for tick in range(0, limit + 1, math.ceil(limit / 10)):
        parts.append(f'<path d="M{x(tick)} {TOP}V{bottom}" stroke="#e2e8f0"/>')
        parts.append(f'<text x="{x(tick)}" y="{bottom + 18}" text-anchor="middle">{tick}×</text>')
    for number, bar in enumerate(bars):
        y = TOP + ROW * number + ROW // 2
        colour = FASTER if bar.ratio >= 1 else SLOWER
        length = x(bar.ratio) - LABELS
        parts += [
            f'<text x="{LABELS - 10}" y="{y + 4}" text-anchor="end">{escape(bar.title)}</text>',
            f'<rect x="{LABELS}" y="{y - 8}" width="{length}" height="16" fill="{colour}" opacity="0.75"/>',
            f'<path d="M{x(bar.low)} {y}H{x(bar.high)}" stroke="#1a202c"/>',
            f'<text x="{WIDTH - 12}" y="{y + 4}" text-anchor="end">{bar.ratio:.1f}×</text>',
        ]
    parts.append(f'<path d="M{x(1)} {TOP}V{bottom}" stroke="#1a202c" stroke-dasharray="4 3"/>')
    return "\n".join([*parts, "</svg>", ""])
