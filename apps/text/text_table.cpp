#include "hanse/text/text_table.hpp"

#include "hanse/text/terminal_text.hpp"

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <ostream>

namespace hanse::app {
namespace {

template <class... Args>
std::string format(const char* pattern, Args... args) {
  char buffer[64];
  std::snprintf(buffer, sizeof buffer, pattern, args...);
  return buffer;
}

} // namespace

std::size_t width_of(std::string_view text) noexcept {
  return static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }));
}

std::string printable(std::string_view text, std::size_t width) {
  const auto other = std::ranges::find_if(text, [](char c) { return c < ' ' || c > '~'; });
  std::string result{text.substr(0, std::min(width, static_cast<std::size_t>(other - text.begin())))};
  text.remove_prefix(result.size());
  for (auto columns = result.size(); !text.empty();) {
    const auto shown = visible_character(take_character(text));
    columns += width_of(shown);
    if (columns > width) return result + "…";
    result += shown;
  }
  return result;
}

std::string markup_text(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const auto c = take_character(text);
    if (c == "&" || c == "<" || c == ">" || c == "\"")
      out += c == "&" ? "&amp;" : c == "<" ? "&lt;" : c == ">" ? "&gt;" : "&quot;";
    else
      out += c == "\n" || c == "\t" ? std::string{c} : visible_character(c);
  }
  return out;
}

std::string joined(const std::vector<std::string>& words, const char* between) {
  std::string text;
  for (const auto& word : words) text += (text.empty() ? "" : between) + word;
  return text;
}

std::string decimal_text(double value, int digits) {
  return format("%.*f", digits, value);
}

std::string time_text(std::uint64_t ms, const char* pattern, bool is_utc) {
  const auto seconds = static_cast<std::time_t>(ms / 1000);
  std::tm parts{};
  is_utc ? ::gmtime_r(&seconds, &parts) : ::localtime_r(&seconds, &parts);
  char text[32] = {};
  std::strftime(text, sizeof text, pattern, &parts);
  return text;
}

std::string duration_text(std::uint64_t microseconds) {
  auto us = static_cast<double>(microseconds);
  if (microseconds < 1'000) return format("%.0f µs", us);
  if (microseconds < 100'000) return format("%.1f ms", us / 1e3);
  if (microseconds < 1'000'000) return format("%.0f ms", us / 1e3);
  if (microseconds < 120'000'000) return format("%.2f s", us / 1e6);
  auto seconds = microseconds / 1'000'000;
  return format("%llu min %02llu s", static_cast<unsigned long long>(seconds / 60),
                static_cast<unsigned long long>(seconds % 60));
}

std::string size_text(std::uint64_t bytes) {
  if (bytes < 1024) return std::to_string(bytes) + " B";
  const char* units[] = {"KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  for (; value >= 1024 && unit < 3; ++unit) value /= 1024;
  return format("%.1f %s", value, units[unit]);
}

text_table::text_table(std::vector<std::string> headings) : headings_(std::move(headings)) {
  for (auto& h : headings_) {
    right_.push_back(h.starts_with('>'));
    if (right_.back()) h.erase(0, 1);
  }
}

void text_table::add(std::vector<std::string> row) {
  row.resize(headings_.size());
  rows_.push_back(std::move(row));
}

std::vector<std::string> text_table::lines() const {
  std::vector<std::string> all(rows_.size() + 1);
  for (std::size_t i = 0; i < headings_.size(); ++i) {
    std::size_t width = 0;
    for (const auto& row : rows_) width = std::max(width, width_of(row[i]));
    if (width == 0) continue; // the column is empty and left out
    width = std::max(width, width_of(headings_[i]));
    for (std::size_t r = 0; r < all.size(); ++r) {
      const auto& cell = r == 0 ? headings_[i] : rows_[r - 1][i];
      const std::string pad(width - width_of(cell), ' ');
      all[r] += (all[r].empty() ? "" : "  ") + (right_[i] ? pad + cell : cell + pad);
    }
  }
  for (auto& line : all) line.erase(line.find_last_not_of(' ') + 1);
  return all;
}

void text_table::print(std::ostream& out, std::string_view indent) const {
  for (const auto& line : lines()) out << indent << line << '\n';
}

void text_table::print_or(std::ostream& out, const std::string& otherwise) const {
  if (!empty()) return print(out);
  out << otherwise << '\n';
}

} // namespace hanse::app
