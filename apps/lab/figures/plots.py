#!/usr/bin/env python3
"""Draws the plots in the JSON file that has this script's name. For another format than SVG, pass it, such as "pdf".

Edit this script as you like. Hanse runs it after each experiment, and writes it again only if you delete it.
"""
import json
import math
import sys
from itertools import cycle
from pathlib import Path
from typing import Any

import matplotlib  # type: ignore
from matplotlib.figure import Figure  # type: ignore

SIZE = (5.0, 3.2)  # inches
WITH_TITLE_AND_CAPTION = True  # a paper has its own
COLOURS = "#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#882255", "#999999"  # safe for colour-blind readers
matplotlib.rcParams.update({"font.size": 9, "axes.titlesize": 10, "axes.spines.top": False, "axes.spines.right": False,
                            "axes.grid": True, "grid.alpha": 0.3, "axes.formatter.useoffset": False, "axes.formatter.limits": (-4, 5),
                            "pdf.fonttype": 42, "svg.fonttype": "none", "svg.hashsalt": "hanse"})
Json = dict[str, Any]


def draw_lines(axes: Any, plot: Json) -> None:
    """A line has the means `y` at `x`, and the half widths of their confidence intervals."""
    styles = zip(cycle(COLOURS), cycle("os^Dv"), cycle(["-", "--", "-."]))
    colours: dict[str, str] = {}
    for line in plot["lines"]:
        x, y, half = ([math.nan if value is None else value for value in line[key]] for key in ("x", "y", "half_width"))
        if line["theory_of"] is not None:
            axes.plot(x, y, ":" if len(x) > 1 and not plot["categories"] else "x", color=colours.get(line["theory_of"], "black"), label=line["label"])
            continue
        colour, marker, dashes = next(styles)
        colours[line["label"]] = colour
        style = {"color": colour, "linestyle": "" if plot["categories"] else dashes, "linewidth": 1.2, "label": line["label"]}
        if len(x) > 40 or (len(x) > 1 and plot["file"].endswith("-over-time")):  # bars would hide the curves
            axes.plot(x, y, **style)
            axes.fill_between(x, [a - b for a, b in zip(y, half)], [a + b for a, b in zip(y, half)], color=colour, alpha=0.12, linewidth=0)
        else:
            bars = None if all(map(math.isnan, half)) else half  # a single run has no interval
            axes.errorbar(x, y, bars, marker=marker, markersize=4, markerfacecolor="none", capsize=2, elinewidth=0.8, **style)


def draw(plot: Json) -> Any:
    axes = Figure(figsize=SIZE).subplots()
    draw_lines(axes, plot)
    for (kind, spans), colour in zip(plot["faults"].items(), cycle(["#666666", "#f0c000", "#882255", "#44aa99", "#332288"])):
        for number, (begin, end) in enumerate(spans):
            axes.axvspan(begin, end, color=colour, alpha=plot["fault_opacity"], linewidth=0, label=None if number else kind)
    x, y = plot["x"], plot["y"]
    axes.set(xlabel=x["label"], xscale=x["scale"], ylabel=y["label"], yscale=y["scale"])
    if plot["categories"]:
        slant = {"rotation": 30, "ha": "right"} if len(plot["categories"]) * max(map(len, plot["categories"])) > 60 else {}
        axes.set_xticks(range(len(plot["categories"])), plot["categories"], **slant)
    elif x["ticks"]:
        axes.set_xticks(x["ticks"], [f"{tick:,.7g}" for tick in x["ticks"]])
        axes.set_xticks([], minor=True)
    axes.set(xlim=x["range"], ylim=y["range"])  # matplotlib chooses an end that is None
    entries = len(axes.get_legend_handles_labels()[0])
    if entries > 1 and plot["legend"] != "none":
        is_outside = plot["legend"] == "outside" or (plot["legend"] == "auto" and entries > 4)
        place = {"loc": "upper left", "bbox_to_anchor": (1, 1)} if is_outside else {"loc": plot["legend"].replace("auto", "best")}
        for handle in axes.legend(**place).get_patches():
            handle.set_alpha(0.3)
    if WITH_TITLE_AND_CAPTION:
        axes.set_title(plot["title"])
        axes.annotate(plot["caption"], (0, 0), (0, -6), xycoords=(axes, axes.xaxis.label), textcoords="offset points", va="top", size=6, color="#555555")
    return axes.figure


if __name__ == "__main__":
    ending = sys.argv[1] if len(sys.argv) > 1 else "svg"
    for entry in json.loads(Path(__file__).with_suffix(".json").read_text(encoding="utf-8")):
        file = Path(__file__).parent / f"{entry['file']}.{ending}"
        file.parent.mkdir(exist_ok=True)
        draw(entry).savefig(file, bbox_inches="tight", dpi=200, metadata={"Date": None} if ending == "svg" else None)
