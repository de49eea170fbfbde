#include "hanse/domains/config/text_decoder.hpp"

#include <array>
#include <cerrno>
#include <cstdint>
#include <iconv.h>
#include <utility>

namespace hanse {
namespace {

constexpr std::string_view utf8_byte_order_mark = "\xef\xbb\xbf";
constexpr std::size_t utf16_piece_bytes = 4096; // converted at once; as UTF-8, they take at most twice the space

} // namespace

expected<unit> text_decoder::add(std::string_view data) {
  for (; !has_read_mark_ && !data.empty(); data.remove_prefix(1)) {
    held_ += data.front();
    if (held_.size() >= 2 && held_ != utf8_byte_order_mark.substr(0, 2)) HANSE_CHECK(read_mark());
  }
  if (!converter_) {
    pass_on(data);
    return ok();
  }
  for (std::size_t at = 0; at < data.size(); at += utf16_piece_bytes) {
    held_ += data.substr(at, utf16_piece_bytes);
    HANSE_CHECK(convert_held());
  }
  return ok();
}

expected<unit> text_decoder::finish() {
  if (!has_read_mark_) pass_on(std::exchange(held_, {}));
  if (!held_.empty()) return refuse("this UTF-16 text ends within a character");
  return ok();
}

expected<unit> text_decoder::read_mark() {
  has_read_mark_ = true;
  const auto head = std::exchange(held_, {});
  if (head.substr(0, 2).find('\0') != head.npos)
    return refuse("it begins with a zero byte, so it is UTF-16 without a byte order mark, UTF-32, or no text");
  const auto* encoding = head == "\xff\xfe" ? "UTF-16LE" : head == "\xfe\xff" ? "UTF-16BE" : nullptr;
  if (!encoding) {
    pass_on(without_byte_order_mark(head));
    return ok();
  }
  auto* const opened = ::iconv_open("UTF-8", encoding);
  if (reinterpret_cast<std::intptr_t>(opened) == -1) return refuse("this system's iconv cannot read UTF-16");
  converter_.reset(opened, ::iconv_close);
  return ok();
}

/// Leaves the beginning of an incomplete character in `held_`.
expected<unit> text_decoder::convert_held() {
  std::array<char, 2 * utf16_piece_bytes> converted{};
  auto *from = held_.data(), *to = converted.data();
  auto left = held_.size(), room = converted.size();
  const bool is_damaged = ::iconv(converter_.get(), &from, &left, &to, &room) == SIZE_MAX && errno != EINVAL;
  held_.erase(0, held_.size() - left);
  const std::string_view text{converted.data(), to};
  const auto zero = text.find('\0');
  pass_on(text.substr(0, zero));
  if (zero != text.npos) return refuse("this is UTF-32 or no text");
  if (is_damaged) return refuse("this UTF-16 text has half a character");
  return ok();
}

void text_decoder::pass_on(std::string_view text) {
  while (!text.empty()) {
    if (std::exchange(after_cr_, false) && text.front() == '\n') text.remove_prefix(1);
    const auto end = converter_ ? text.find_first_of("\r\n") : text.find('\r'); // only errors of UTF-16 need the line
    sink_(text.substr(0, end));
    if (end == text.npos) return;
    sink_("\n");
    ++line_;
    after_cr_ = text[end] == '\r';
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

std::string_view without_byte_order_mark(std::string_view text) noexcept {
  return text.substr(text.starts_with(utf8_byte_order_mark) ? utf8_byte_order_mark.size() : 0);
}

} // namespace hanse
