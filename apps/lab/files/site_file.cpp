#include "hanse/lab/files/site_file.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/common/base/text_table.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/lab/keys/scenario_keys.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace hanse::app {
namespace {

constexpr std::size_t site_file_size_max = 64 << 20; ///< bytes; enough for three thousand sites

struct csv_row {
  std::size_t line = 0;
  std::vector<std::string> cells = {}; ///< without empty ones at the end
};

/// Splits a text by RFC 4180. Leaves out empty rows and leading empty columns.
std::vector<csv_row> split_csv(std::string text, char separator) {
  for (std::size_t at = 0; (at = text.find("\u00a0", at)) != text.npos;) text.replace(at, 2, " "); // a no-break space
  std::vector<csv_row> rows;
  csv_row row{1};
  std::string cell;
  bool is_quoted = false;
  text += '\n';
  for (std::size_t at = 0, line = 1; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '\n') ++line;
    if (c == '"' && is_quoted && text[at + 1] == '"') {
      cell += text[at++];
    } else if (c == '"' && (is_quoted || trim_spaces(cell).empty())) {
      is_quoted = !is_quoted;
    } else if (is_quoted || (c != separator && c != '\n')) {
      cell += c;
    } else {
      row.cells.emplace_back(trim_spaces(std::exchange(cell, {})));
      if (c != '\n') continue;
      while (!row.cells.empty() && row.cells.back().empty()) row.cells.pop_back();
      if (!row.cells.empty()) rows.push_back(std::move(row));
      row = {line};
    }
  }
  while (!rows.empty() && std::ranges::all_of(rows, [](const csv_row& r) { return r.cells.front().empty(); }))
    for (auto& r : rows) r.cells.erase(r.cells.begin());
  return rows;
}

/// Returns the row with the names of the sites. A title may stand above it.
std::vector<csv_row>::const_iterator find_header(const std::vector<csv_row>& rows) {
  return std::ranges::adjacent_find(rows, [](const csv_row& header, const csv_row& next) {
    return header.cells.size() > 1 && !next.cells.front().empty() &&
           std::ranges::count(header.cells, next.cells.front()) > 0;
  });
}

/// Returns the milliseconds in a cell, or a value that is not a number if the cell says that none was measured.
expected<double> milliseconds_in(std::string cell, char separator) {
  constexpr std::array no_value{"", "-", "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "null", "NULL", "None"};
  if (std::ranges::count(no_value, cell) > 0) return double{NAN};
  const auto written = '"' + printable(cell, 40) + '"';
  if (cell.ends_with("ms")) cell = std::string{trim_spaces(cell.substr(0, cell.size() - 2))};
  if (const auto comma = cell.find(','); comma != cell.npos) {
    if (separator != ';' && cell.size() - comma == 4 && !cell.starts_with('0'))
      return error{errc::bad_value, "the comma in " + written + " may mark decimals or thousands; write 1234.5"};
    cell[comma] = '.';
  }
  double ms = -1;
  const auto [end, problem] = std::from_chars(cell.data(), cell.data() + cell.size(), ms);
  if (problem == std::errc{} && end == cell.data() + cell.size() && ms >= 0 && ms <= sim::latency_max_ms) return ms;
  return error{errc::bad_value, "expected 0 to " + std::to_string(sim::latency_max_ms) +
                                    " milliseconds, written like 1234.5, found " + written};
}

class site_reader {
public:
  site_reader(std::string file, char separator) : file_(std::move(file)), separator_(separator) {}

  expected<unit> read(std::span<const csv_row> rows) {
    const auto& header = rows.front();
    const auto& first = header.cells.front();
    const bool lacks_corner =
        std::ranges::any_of(rows.subspan(1), [&](const csv_row& r) { return r.cells[0] == first; });
    if (const auto ms = milliseconds_in(first, separator_); !lacks_corner && ms && !std::isnan(*ms))
      return problem(header.line, "the matrix begins with a number; add a first row and a first column with the names "
                                  "of the sites");
    names.assign(header.cells.begin() + (lacks_corner && !first.empty() ? 0 : 1), header.cells.end());
    for (const auto& name : names)
      if (name.empty() || !numbers_.emplace(name, numbers_.size()).second)
        return problem(header.line, "each column needs a name of its own, found \"" + printable(name, 40) + '"');
    if (names.size() >= rows.size())
      return problem(header.line, "expected a row for each of these " + std::to_string(names.size()) +
                                      " sites, found " + std::to_string(rows.size() - 1));
    ms_.assign(names.size() * names.size(), NAN);
    lines_.assign(names.size(), 0);
    for (const auto& row : rows.subspan(1)) HANSE_CHECK(read_row(row));
    for (std::size_t i = 0; i < names.size(); ++i)
      if (lines_[i] == 0) return problem(header.line, "the site \"" + printable(names[i], 40) + "\" has no row");
    return ok();
  }

  expected<double> between(std::size_t from, std::size_t to) const {
    for (const auto ms : {ms_[from * names.size() + to], ms_[to * names.size() + from]})
      if (!std::isnan(ms)) return ms;
    if (from == to) return 0.0;
    return problem(lines_[from], "neither direction between \"" + printable(names[from], 40) + "\" and \"" +
                                     printable(names[to], 40) + "\" has a value; fill one in, or remove a site");
  }

  std::vector<std::string> names;

private:
  error problem(std::size_t line, const std::string& what) const {
    return {errc::bad_value, file_ + ':' + std::to_string(line) + ": " + what};
  }

  expected<unit> read_row(const csv_row& row) {
    const auto site = numbers_.find(row.cells.front());
    const auto name = '"' + printable(row.cells.front(), 40) + '"';
    if (site == numbers_.end() && row.cells.size() == 1) return ok(); // a footnote
    if (site == numbers_.end())
      return problem(row.line, "no column is called " + name + "; add one, or remove this row");
    if (std::exchange(lines_[site->second], row.line) != 0) return problem(row.line, name + " has a second row");
    if (row.cells.size() > names.size() + 1) return problem(row.line, name + " has more values than there are sites");
    for (std::size_t to = 0; to + 1 < row.cells.size(); ++to) {
      const auto ms = milliseconds_in(row.cells[to + 1], separator_);
      if (!ms) return problem(row.line, ms.error().detail);
      ms_[site->second * names.size() + to] = *ms;
    }
    return ok();
  }

  const std::string file_;
  const char separator_;
  std::map<std::string, std::size_t> numbers_; ///< of the sites
  std::vector<std::size_t> lines_;             ///< of each site's row; 0: none yet
  std::vector<double> ms_;
};

} // namespace

expected<unit> read_site_file(const std::filesystem::path& file, bool has_round_trips, sim::site_matrix& sites) {
  HANSE_TRY(const auto text, read_text_file(file, site_file_size_max));
  for (const char separator : {'\t', ';', ',', '|'}) {
    const auto rows = split_csv(text, separator);
    const auto header = find_header(rows);
    if (header == rows.end()) continue;
    site_reader matrix{file.string(), separator};
    HANSE_CHECK(matrix.read({header, rows.end()}));
    for (std::size_t from = 0; from < matrix.names.size(); ++from)
      for (std::size_t to = 0; to < matrix.names.size(); ++to) {
        HANSE_TRY(const auto ms, matrix.between(from, to));
        sites.one_way_us.push_back(static_cast<std::uint32_t>(std::lround(ms * (has_round_trips ? 500 : 1000))));
      }
    sites.names = std::move(matrix.names);
    return ok();
  }
  return error{errc::bad_value,
               file.string() +
                   ": expected a matrix with the same names of sites in its first row and its first column"};
}

} // namespace hanse::app
