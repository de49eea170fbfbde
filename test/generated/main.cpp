// The `main` of all generated tests. Usage: PROGRAM [FLAG…] [COUNT [FIRST_SEED]]
//
// It runs COUNT seeds, by default 100. Without FIRST_SEED, it runs seeds that no run before has seen. The exit code is
// 0 if the test passes, 1 if it fails, and 2 if it cannot run.
#include "generated/generator.hpp"

#include <hanse/lab/replicas/stand_in_signatures.hpp>

#include <charconv>
#include <chrono>
#include <iostream>
#include <optional>
#include <vector>

namespace generated {
namespace {

struct command_line {
  std::string program;
  flag_set flags;
  std::uint64_t count = 100;
  std::uint64_t first = 0;
  std::optional<std::string> bad_argument;

  std::string program_with_flags() const {
    auto text = program;
    for (const auto& flag : flags) text += ' ' + flag;
    return text;
  }
};

std::uint64_t unused_seed() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

bool parse_number(const std::string& text, std::uint64_t& number) {
  const auto* end = text.data() + text.size();
  const auto result = std::from_chars(text.data(), end, number);
  return result.ec == std::errc{} && result.ptr == end;
}

command_line parse(int argc, char** argv) {
  command_line line;
  line.program = argv[0];
  line.first = unused_seed();
  int numbers = 0;
  for (const auto& argument : std::vector<std::string>{argv + 1, argv + argc}) {
    if (argument.starts_with("--"))
      line.flags.insert(argument);
    else if (++numbers > 2 || !parse_number(argument, numbers == 1 ? line.count : line.first))
      line.bad_argument = argument;
  }
  return line;
}

bool passes(const in_one_world& run, const generator& test, const command_line& line) {
  const hanse::sim::stand_in_signatures cheap;
  if (hanse::test::search(run, {.first = line.first, .seeds = line.count}) == 0)
    return test.report_coverage(line.count);
  // The last line of the search is "replay with HANSE_SEED=…", which names the seed and its faults.
  std::cout << "in the environment of: " << line.program_with_flags() << std::endl;
  return false;
}

bool passes(const in_own_worlds& run, const generator& test, const command_line& line) {
  std::uint64_t failures = 0;
  for (auto seed = line.first; seed < line.first + line.count; ++seed) {
    if (run.passes(seed)) continue;
    ++failures;
    std::cout << "repeat it with: " << line.program_with_flags() << " 1 " << seed << std::endl;
    if (run.stops_at_failure) return false;
  }
  const bool covers_enough = test.report_coverage(line.count);
  std::cout << line.count - failures << " of " << line.count << " seeds pass\n";
  return failures == 0 && covers_enough;
}

int run_program(command_line line) {
  const auto test = make_generator(line.flags);
  for (const auto& flag : line.flags)
    if (!test.known_flags.contains(flag)) line.bad_argument = flag;
  if (line.bad_argument) {
    std::cerr << "unexpected argument '" << *line.bad_argument << "'\nusage: " << line.program;
    for (const auto& flag : test.known_flags) std::cerr << " [" << flag << ']';
    std::cerr << " [COUNT [FIRST_SEED]]\n";
    return 2;
  }
  std::cout << "seeds from " << line.first << std::endl;
  return std::visit([&](const auto& run) { return passes(run, test, line); }, test.run) ? 0 : 1;
}

} // namespace
} // namespace generated

int main(int argc, char** argv) {
  try {
    return generated::run_program(generated::parse(argc, argv));
  } catch (const std::exception& e) {
    std::cerr << "the test cannot run: " << e.what() << '\n';
    return 2;
  }
}
