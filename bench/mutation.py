"""Mutates a protocol of the suite by rule. All its mutants are in one source, and the variable SUITE_MUTANT switches one on."""

import collections
import re
from collections.abc import Iterator
from dataclasses import dataclass

SWITCH = """#include <cstdlib>
#include <string>
namespace {
bool is_on(const char* mutant) {
  static const std::string chosen = std::getenv("SUITE_MUTANT") ? std::getenv("SUITE_MUTANT") : "";
  return chosen == mutant;
}
}
"""
WEAKER_OR_STRICTER = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
Span = tuple[int, int]


@dataclass(frozen=True)
class Mutant:
    rule: str
    span: Span
    before: str  # goes before the span; ON stands for the switch
    after: str = ")"


def masked(source: str) -> str:
    """Returns the class of the replica in its place, with spaces for all else and for comments and texts."""
    start = source.index("class replica ")
    return " " * start + re.sub(r'//.*|"[^"\n]*"', lambda found: " " * len(found[0]), source[start:])


def outermost(code: str, span: Span, pattern: str) -> Iterator[re.Match[str]]:
    """Yields the matches that no bracket within the span encloses."""
    for found in re.compile(pattern).finditer(code, *span):
        before = code[span[0]:found.start()]
        if sum(map(before.count, "([{")) == sum(map(before.count, ")]}")):
            yield found


def span_until(code: str, start: int, end: str) -> Span:
    return start, next(outermost(code, (start, len(code)), re.escape(end))).start()


def condition_mutants(code: str, span: Span) -> Iterator[Mutant]:
    text = code[span[0]:span[1]]
    for operator, dropped in (r"\s\|\|\s+", "(!ON && ("), (r"\s&&\s+", "(ON || ("):
        if cuts := list(outermost(code, span, operator)):
            for part in zip([span[0], *(cut.end() for cut in cuts)], [*(cut.start() for cut in cuts), span[1]]):
                yield Mutant("drop the part", part, dropped, "))")
                yield from condition_mutants(code, part)
            return
    if text.startswith("(") and span_until(code, span[0] + 1, ")")[1] == span[1] - 1:
        yield from condition_mutants(code, (span[0] + 1, span[1] - 1))
    for found in outermost(code, span, r" ([<>]=?) "):
        other = WEAKER_OR_STRICTER[found[1]]
        yield Mutant(f"write {other} in", span, f"(ON ? {code[span[0]:found.start()]} {other} {code[found.end():span[1]]} : ")


def all_mutants(code: str) -> Iterator[Mutant]:
    for found in re.finditer(r"store_\.put\(|(?<!void )save\(", code):
        yield Mutant("drop the write", span_until(code, found.start(), ";"), "(ON ? void() : void(", "))")
    for found in re.finditer(r"\b(majority|quorum|faulty_max)\(\)(?! const)", code):
        yield Mutant("subtract one from", found.span(), "(", " - ON)")
    for found in re.finditer(r"\bif \(", code):
        start, end = span_until(code, found.end(), ")")
        start = max([start, *(statement.end() for statement in outermost(code, (start, end), r";\s+"))])
        if code.startswith("const ", start):  # a declaration cannot be part of an expression
            continue
        if re.match(r"\)\s+(return|continue)\b", code[end:]):
            yield Mutant("drop the guard", (start, end), "!ON && (")
        yield from condition_mutants(code, (start, end))
    for found in re.finditer(r"\breturn ", code):
        span = span_until(code, found.end(), ";")
        if not any(outermost(code, span, r" \? ")):
            yield from condition_mutants(code, span)


def mutate(protocol: str, source: str) -> tuple[str, list[str]]:
    """Returns the source with all mutants, and their names. A name has no line number, so it outlasts changes elsewhere."""
    names: list[str] = []
    seen: collections.Counter[str] = collections.Counter()
    insertions: list[tuple[tuple[int, int, int, int], str]] = []
    for mutant in all_mutants(masked(source)):
        start, end = mutant.span
        if re.fullmatch(r'!?has\("\w+"\)', source[start:end]) or "has(" in source[start:end] and mutant.rule.startswith("write"):
            continue  # the switches of planted bugs
        name = f"{protocol}: {mutant.rule} `{' '.join(source[start:end].split())}`"
        seen[name] += 1
        names.append(name if seen[name] == 1 else f"{name} ({seen[name]})")
        switch = 'is_on(R"_(' + names[-1] + ')_")'
        insertions += [((start, 1, -end, len(names)), mutant.before.replace("ON", switch, 1)),  # outer ones open first
                       ((end, 0, -start, -len(names)), mutant.after.replace("ON", switch, 1))]
    for (position, *_), text in sorted(insertions, reverse=True):
        source = source[:position] + text + source[position:]
    return source, names
