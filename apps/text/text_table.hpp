// Formats tables as text: columns as wide as their content, numbers to the right.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

namespace hanse::app {

/// A table that is printed at once. A heading with ">" aligns its column right. Empty columns are left out.
class text_table {
public:
  explicit text_table(std::vector<std::string> headings);

  void add(std::vector<std::string> row);
  std::size_t size() const noexcept { return rows_.size(); }
  bool empty() const noexcept { return rows_.empty(); }
  std::vector<std::string> lines() const;
  void print(std::ostream& out, std::string_view indent = "") const;
  void print_or(std::ostream& out, const std::string& otherwise) const; ///< prints `otherwise` if there are no rows

private:
  std::vector<std::string> headings_;
  std::vector<bool> right_;
  std::vector<std::vector<std::string>> rows_;
};

/// The number of characters in UTF-8 `text`. Each is assumed to be one column wide.
std::size_t width_of(std::string_view text) noexcept;

/// `text` on one line and at most `width` wide. Control characters and bytes that are not UTF-8 become escapes.
std::string printable(std::string_view text, std::size_t width = std::string_view::npos);

/// `text` for XML, SVG and HTML. What XML 1.0 cannot represent becomes an escape, as in printable().
std::string markup_text(std::string_view text);

/// "a, b, c".
std::string joined(const std::vector<std::string>& words, const char* between = ", ");

/// `value` with `digits` digits after the point.
std::string decimal_text(double value, int digits);

/// A time since 1970 in local time or UTC; `pattern` is that of strftime.
std::string time_text(std::uint64_t ms, const char* pattern, bool is_utc = false);

/// "850 ms", "12.3 s", "2 min 05 s".
std::string duration_text(std::uint64_t microseconds);

/// "12 B", "3.4 KiB", "5.0 MiB".
std::string size_text(std::uint64_t bytes);

} // namespace hanse::app
