// Keeps users' text from acting on a terminal: what is no printable character is written as an escape.
#pragma once

#include <ostream>
#include <string>
#include <string_view>

namespace hanse::app {

/// Removes the first character from `text` and returns it. A byte that is not part of a UTF-8 character counts as one.
std::string_view take_character(std::string_view& text) noexcept;

/// Returns `character`, or an escape if a terminal would act on it or XML forbids it: "\u001b" for a control
/// character, as in JSON, and "\xff" for a byte that is not UTF-8.
std::string visible_character(std::string_view character);

/// Passes text on to another stream, with visible_character() applied to everything but line breaks and tabs.
class terminal_stream : private std::streambuf, public std::ostream {
public:
  /// `target` must outlive this stream.
  explicit terminal_stream(std::ostream& target) : std::ostream(this), target_(target) {}

private:
  std::streamsize xsputn(const char* data, std::streamsize size) override;
  int overflow(int c) override;
  int sync() override;

  std::ostream& target_;
};

/// What the output can display.
struct output_style {
  bool live = false;       ///< terminal whose lines can be redrawn
  bool colour = false;     ///< terminal without NO_COLOR that is not "dumb"
  std::size_t width = 100; ///< columns
};

/// Returns the style that fits standard output and the environment.
output_style style_of_stdout();

} // namespace hanse::app
