#include "hanse/text/terminal_text.hpp"

#include "hanse/protocols/wire/codec.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <sys/ioctl.h>
#include <unistd.h>

namespace hanse::app {

std::string_view take_character(std::string_view& text) noexcept {
  const auto first = static_cast<unsigned char>(text.front());
  auto character = text.substr(0, first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4);
  if (first >= 0x80 && !is_utf8(character)) character = text.substr(0, 1);
  text.remove_prefix(character.size());
  return character;
}

std::string visible_character(std::string_view character) {
  unsigned code = static_cast<unsigned char>(character.front());
  const bool is_byte = character.size() == 1 && code >= 0x80;
  if (character.size() > 1) code &= 0x7fU >> character.size();
  for (const char c : character.substr(1)) code = code << 6 | (static_cast<unsigned char>(c) & 0x3fU);
  const bool is_control = code < 0x20 || (code >= 0x7f && code < 0xa0);
  const bool reorders_text = (code >= 0x202a && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
  if (!is_byte && !is_control && !reorders_text && code != 0xfffe && code != 0xffff) return std::string{character};
  std::array<char, 16> escape{};
  std::snprintf(escape.data(), escape.size(), is_byte ? "\\x%02x" : "\\u%04x", code);
  return escape.data();
}

std::streamsize terminal_stream::xsputn(const char* data, std::streamsize size) {
  const auto is_plain = [](char c) { return (c >= ' ' && c <= '~') || c == '\n' || c == '\t'; };
  if (std::all_of(data, data + size, is_plain)) return target_.write(data, size) ? size : 0;
  std::string shown;
  for (std::string_view rest{data, static_cast<std::size_t>(size)}; !rest.empty();) {
    const char c = rest.front();
    const auto character = take_character(rest);
    if (is_plain(c))
      shown += c;
    else
      shown += visible_character(character);
  }
  return target_ << shown ? size : 0;
}

int terminal_stream::overflow(int c) {
  const auto character = static_cast<char>(c);
  return c == EOF || xsputn(&character, 1) == 1 ? 0 : EOF;
}

int terminal_stream::sync() {
  return target_.flush() ? 0 : -1;
}

output_style style_of_stdout() {
  output_style style;
  auto* term = std::getenv("TERM");
  auto* no_color = std::getenv("NO_COLOR");
  auto dumb = !term || std::string_view{term} == "dumb";
  style.live = ::isatty(STDOUT_FILENO) == 1 && !dumb;
  style.colour = style.live && !(no_color && *no_color);
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col >= 40) style.width = size.ws_col;
  return style;
}

} // namespace hanse::app
