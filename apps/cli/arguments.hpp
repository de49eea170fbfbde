// Makes arguments mean what they look like, for all commands at once.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace hanse::app {

/// Makes every numeric option of `command` and its subcommands read "010" as ten, and refuse what CLI11 would turn
/// into another number: an empty text, "nan", a negative count, or more digits than 64 bits hold. An option whose
/// name or help says that it counts a time or a size also takes a unit: "5m", "16GiB".
void read_numbers_as_written(CLI::App& command);

/// Joins the words that a shell has made of one ticket or identity, because it was pasted with spaces or line breaks.
/// Only words that make a valid checksum together are joined.
std::vector<std::string> join_pasted_words(std::vector<std::string> words);

} // namespace hanse::app
