// Draws only with carriage returns and "erase to end of line", which every terminal supports.
#include "hanse/lab/runner/timeline.hpp"

#include "hanse/lab/record/run_record.hpp"
#include "hanse/text/text_table.hpp"

#include <cstdio>
#include <ostream>

namespace hanse::app {
namespace {

constexpr const char* green = "32";
constexpr const char* red = "31";
constexpr const char* dim = "2";

std::string padded(std::string text, std::size_t width) {
  auto have = width_of(text);
  return have < width ? text + std::string(width - have, ' ') : text;
}

} // namespace

void timeline::step_started(const std::string& name) {
  std::lock_guard lock{mutex_};
  running_ = name;
  print("");
}

void timeline::step_ended(const step_record& r) {
  std::lock_guard lock{mutex_};
  running_.clear();
  auto failed = r.status == step_record::state::failed;
  auto skipped = r.status == step_record::state::skipped;
  auto word = failed    ? paint(red, verdict_form_of(r.why.kind).word)
              : skipped ? paint(red, "skip  ")
                        : paint(green, "ok    ");
  auto line = paint(dim, elapsed()) + "  " + word + "  " + padded(printable(r.name), 44) + "  " +
              padded(duration_text(r.elapsed_us), 9) + "  ";
  print(line + problem_in_lines(failed ? r.problem : r.outcome.detail, 400));
}

void timeline::note(const std::string& text) {
  std::lock_guard lock{mutex_};
  running_.clear();
  print(paint(dim, elapsed()) + "          " + printable(text));
}

std::string timeline::paint(const char* code, const std::string& text) const {
  return style_.colour ? std::string{"\033["} + code + "m" + text + "\033[0m" : text;
}

std::string timeline::elapsed() const {
  char text[32];
  auto seconds = std::chrono::duration<double>(steady_now() - start_).count();
  std::snprintf(text, sizeof text, "%8.3f s", seconds);
  return text;
}

/// On a terminal, the last line has the running step until the next line replaces it.
void timeline::print(const std::string& line) {
  if (quiet_) return;
  if (style_.live) out_ << "\r\033[K";
  if (!line.empty()) out_ << line << '\n';
  if (style_.live) out_ << printable(running_, style_.width - 2);
  out_.flush();
}

} // namespace hanse::app
