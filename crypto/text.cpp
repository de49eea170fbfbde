// UTF-16 is RFC 2781. It is decoded here because iconv needs modules that small systems lack, and copies secrets.
#include "hanse/crypto/text.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <pwd.h>
#include <utility>

namespace hanse {

namespace {

constexpr std::string_view utf8_byte_order_mark = "\xef\xbb\xbf";

std::string to_utf8(char32_t code) {
  if (code < 0x80) return {static_cast<char>(code)};
  const unsigned following = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  std::string text{static_cast<char>(0xff80U >> following | code >> 6 * following)};
  for (auto i = following; i-- > 0;) text += static_cast<char>(0x80 | (code >> 6 * i & 0x3f));
  return text;
}

/// The home folder of a user, or of this one if `user` is empty. Empty if there is none.
std::string home_folder_of(const std::string& user) {
  if (user.empty()) {
    const auto* home = std::getenv("HOME");
    return home ? home : "";
  }
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  ::getpwnam_r(user.c_str(), &entry, buffer.data(), buffer.size(), &found);
  return found ? found->pw_dir : "";
}

} // namespace

expected<unit> text_decoder::add(std::string_view data) {
  for (; encoding_ == encoding::unknown && !data.empty(); data.remove_prefix(1)) {
    held_ += data.front();
    if (held_.size() >= 2 && held_ != utf8_byte_order_mark.substr(0, 2)) HANSE_CHECK(choose_encoding());
  }
  return decode(data);
}

expected<unit> text_decoder::finish() {
  if (encoding_ == encoding::unknown) pass_on(std::exchange(held_, {}));
  if (!held_.empty() || surrogate_ != 0) return refuse("this UTF-16 text ends within a character");
  return ok();
}

/// Without a byte order mark, a zero in one of the first two bytes shows UTF-16.
expected<unit> text_decoder::choose_encoding() {
  const auto head = std::exchange(held_, {});
  encoding_ = head == "\xff\xfe" || head[1] == 0   ? encoding::utf16_little
              : head == "\xfe\xff" || head[0] == 0 ? encoding::utf16_big
                                                   : encoding::utf8;
  if (head == utf8_byte_order_mark || head == "\xff\xfe" || head == "\xfe\xff") return ok();
  return decode(head);
}

expected<unit> text_decoder::decode(std::string_view data) {
  if (encoding_ == encoding::utf8) {
    pass_on(data);
    return ok();
  }
  for (const char c : data) {
    if (held_.empty()) {
      held_ += c;
      continue;
    }
    const char32_t first = static_cast<unsigned char>(held_[0]);
    const char32_t second = static_cast<unsigned char>(c);
    held_.clear();
    HANSE_CHECK(add_utf16(encoding_ == encoding::utf16_little ? second << 8 | first : first << 8 | second));
  }
  return ok();
}

expected<unit> text_decoder::add_utf16(char32_t code) {
  if (code == 0) return refuse("this is UTF-32 or no text");
  const bool is_second = (code & 0xfc00) == 0xdc00;
  if (is_second != (surrogate_ != 0)) return refuse("this UTF-16 text has half a character");
  if ((code & 0xfc00) == 0xd800)
    surrogate_ = code;
  else
    pass_on(to_utf8(is_second ? 0x10000 + ((std::exchange(surrogate_, 0) & 0x3ff) << 10 | (code & 0x3ff)) : code));
  return ok();
}

void text_decoder::pass_on(std::string_view text) {
  while (!text.empty()) {
    if (std::exchange(after_cr_, false) && text.front() == '\n') text.remove_prefix(1);
    const auto end = text.find('\r');
    sink_(text.substr(0, end));
    if (encoding_ != encoding::utf8 && (text == "\n" || text == "\r")) ++line_; // only UTF-16 has errors
    if (end == text.npos) return;
    sink_("\n");
    after_cr_ = true;
    text.remove_prefix(end + 1);
  }
}

error text_decoder::refuse(std::string_view what) const {
  return {errc::bad_value, name_ + ':' + std::to_string(line_) + ": " + std::string{what} + "; save the file as UTF-8"};
}

expected<unit> decode_text(std::string_view data, std::string name, std::function<void(std::string_view)> sink) {
  text_decoder decoder{std::move(name), std::move(sink)};
  HANSE_CHECK(decoder.add(data));
  return decoder.finish();
}

std::string_view trim_spaces(std::string_view text) noexcept {
  constexpr std::string_view spaces = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(spaces), text.size()));
  return text.substr(0, text.find_last_not_of(spaces) + 1);
}

std::string without_spaces(std::string_view text) {
  // After the spaces of ASCII: no-break space, soft hyphen, zero-width space, byte order mark.
  constexpr std::array<std::string_view, 8> spaces{" ",        "\t",       "\r",           "\n",
                                                   "\xc2\xa0", "\xc2\xad", "\xe2\x80\x8b", utf8_byte_order_mark};
  std::string result;
  while (!text.empty()) {
    const auto* space = std::ranges::find_if(spaces, [&](auto s) { return text.starts_with(s); });
    if (space != spaces.end()) {
      text.remove_prefix(space->size());
      continue;
    }
    const auto end = std::find_if(text.begin() + 1, text.end(), [](char c) { return c <= ' ' || c > '~'; });
    const auto kept = text.substr(0, static_cast<std::size_t>(end - text.begin()));
    result += kept;
    text.remove_prefix(kept.size());
  }
  return result;
}

std::string expand_home(const std::string& path) {
  if (!path.starts_with('~')) return path;
  const auto end = std::min(path.find('/'), path.size());
  const auto home = home_folder_of(path.substr(1, end - 1));
  return home.empty() ? path : home + path.substr(end);
}

} // namespace hanse
