#include "hanse/lab/files/site_file.hpp"

#include "hanse/crypto/text.hpp"
#include "hanse/lab/plan/scenario_keys.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <functional>
#include <set>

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

/// Returns a name without the capitals of ASCII and of Latin-1. A locale would make the result depend on the machine.
std::string without_capitals(std::string name) {
  for (std::size_t i = 0; i < name.size(); ++i) {
    const auto c = static_cast<unsigned char>(name[i]);
    const bool is_latin = i > 0 && name[i - 1] == '\xc3' && c >= 0x80 && c <= 0x9e && c != 0x97; // À to Þ, without ×
    if (is_latin || (c >= 'A' && c <= 'Z')) name[i] = static_cast<char>(c + 0x20);
  }
  return name;
}

/// Returns the index of a site. The case of its name counts only if several sites differ in nothing else.
std::optional<std::size_t> find_site(const std::vector<std::string>& names, const std::string& name) {
  auto found = std::ranges::find(names, name);
  if (found == names.end()) {
    const auto is_alike = [&name, plain = without_capitals(name)](const std::string& other) {
      return other.size() == name.size() && without_capitals(other) == plain;
    };
    if (std::ranges::count_if(names, is_alike) != 1) return std::nullopt;
    found = std::ranges::find_if(names, is_alike);
  }
  return static_cast<std::size_t>(found - names.begin());
}

/// Returns the row with the names of the sites. A title may stand above it. Two rows without such a name may follow
/// it: the name of a pandas index, and the first row of a triangle.
std::vector<csv_row>::const_iterator find_header(const std::vector<csv_row>& rows) {
  for (std::size_t distance = 1; distance <= 3; ++distance)
    for (std::size_t i = 0; i + distance < rows.size(); ++i) {
      const auto& name = rows[i + distance].cells.front();
      if (rows[i].cells.size() > 1 && !name.empty() && find_site(rows[i].cells, name))
        return rows.begin() + static_cast<std::ptrdiff_t>(i);
    }
  return rows.end();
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

/// Removes a first column that only numbers the rows, as pandas and R write it before the column of names.
void remove_row_numbers(std::vector<csv_row>& rows, char separator) {
  const auto header = std::ranges::adjacent_find(rows, [&](const csv_row& above, const csv_row& first) {
    return above.cells.size() > 2 && above.cells[0].empty() && first.cells.size() > 1 &&
           (first.cells[0] == "0" || first.cells[0] == "1") && !find_site(above.cells, first.cells[0]) &&
           !milliseconds_in(first.cells[1], separator);
  });
  for (auto row = header; row != rows.end(); ++row)
    if (row->cells.size() > 1) row->cells.erase(row->cells.begin());
}

/// Makes the column with the names of the rows the first, if it stands among the columns of numbers or behind them.
void move_names_to_front(std::vector<csv_row>& rows, char separator) {
  const auto is_value = [separator](const std::string& cell) { return milliseconds_in(cell, separator).has_value(); };
  const auto header = std::ranges::adjacent_find(rows, [&](const csv_row& above, const csv_row& row) {
    return !is_value(above.cells[0]) && is_value(row.cells[0]) &&
           std::ranges::count_if(row.cells, std::not_fn(is_value)) == 1;
  });
  if (header == rows.end()) return;
  const auto first = header + 1;
  const auto column = std::ranges::find_if_not(first->cells, is_value) - first->cells.begin();
  const auto place = static_cast<std::size_t>(column);
  const auto names_site = [&](const csv_row& r) {
    return place < r.cells.size() && !is_value(r.cells[place]) && find_site(header->cells, r.cells[place]);
  };
  if (std::none_of(first, rows.end(), names_site)) return;
  for (auto& row : std::span{header, rows.end()}) {
    if (row.cells.size() == 1 && row.line != header->line) continue; // a footnote
    row.cells.resize(std::max(row.cells.size(), place + 1));
    std::rotate(row.cells.begin(), row.cells.begin() + column, row.cells.begin() + column + 1);
    while (row.cells.size() > 1 && row.cells.back().empty()) row.cells.pop_back();
  }
}

/// Removes the last row and the last column if they are the margins of a pivot table, which are no site.
void remove_margins(std::vector<csv_row>& rows) {
  const std::vector<std::string> margins{"All", "Total", "Grand Total"};
  const auto name = rows.front().cells.back();
  const auto width = rows.front().cells.size();
  if (width < 3 || !find_site(margins, name) || rows.back().cells.front() != name) return;
  rows.pop_back();
  rows.front().cells.pop_back();
  const auto has_corner = rows.size() < 2 || rows[1].cells.front() != rows.front().cells.front();
  for (auto& row : std::span{rows}.subspan(1))
    if (row.cells.size() == width + (has_corner ? 0 : 1)) row.cells.pop_back();
}

class site_reader {
public:
  site_reader(std::string file, char separator) : file_(std::move(file)), separator_(separator) {}

  /// Leaves out the sites that are not among `wanted`, unless that is empty.
  expected<unit> read(std::vector<csv_row> all, const std::vector<std::string>& wanted) {
    std::span<const csv_row> rows = all;
    const auto& header = rows.front();
    const auto& first = header.cells.front();
    const auto names_first = [plain = without_capitals(first)](const csv_row& r) {
      return without_capitals(r.cells[0]) == plain;
    };
    const bool is_repeated = find_site({header.cells.begin() + 1, header.cells.end()}, first).has_value();
    const bool lacks_corner = std::ranges::any_of(rows.subspan(1), [&](const csv_row& r) {
      return r.cells[0] == first || (!is_repeated && r.cells.size() > 1 && names_first(r));
    });
    if (const auto ms = milliseconds_in(first, separator_); !lacks_corner && ms && !std::isnan(*ms))
      return problem(header.line, "the matrix begins with a number; add a first row and a first column with the names "
                                  "of the sites");
    names.assign(header.cells.begin() + (lacks_corner && !first.empty() ? 0 : 1), header.cells.end());
    if (!wanted.empty()) rows = keep_only(wanted, all);
    std::set<std::string> distinct;
    for (const auto& name : names)
      if (name.empty() || !distinct.insert(name).second)
        return problem(header.line, "each column needs a name of its own, found \"" + printable(name, 40) + '"');
    if (names.size() >= rows.size()) { // before the matrix takes its memory
      std::vector<std::string> in_rows;
      for (const auto& row : rows.subspan(1)) in_rows.push_back(row.cells.front());
      const auto lacking = std::ranges::find_if(names, [&](const auto& name) { return !find_site(in_rows, name); });
      return no_row(header, lacking == names.end() ? names.back() : *lacking);
    }
    columns_ = names.size();
    const auto lacks_column = [&](const csv_row& r) { return r.cells.size() > 1 && !find_site(names, r.cells[0]); };
    const auto stray = std::find_if(rows.begin() + 1, rows.end(), lacks_column);
    if (stray != rows.end()) names.push_back(stray->cells.front());
    ms_.assign(names.size() * names.size(), NAN);
    lines_.assign(names.size(), 0);
    for (const auto& row : rows.subspan(1)) HANSE_CHECK(read_row(row));
    if (stray != rows.end()) return is_triangle() ? ok() : no_column(*stray);
    for (std::size_t i = 0; i < names.size(); ++i)
      if (lines_[i] == 0) return no_row(header, names[i]);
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

  /// The first row stays as it is.
  std::span<const csv_row> keep_only(const std::vector<std::string>& wanted, std::vector<csv_row>& rows) {
    const auto is_other = [&wanted](const std::string& name) { return !find_site(wanted, name); };
    const auto others =
        std::ranges::remove_if(rows.begin() + 1, rows.end(), is_other, [](const csv_row& r) { return r.cells[0]; });
    rows.erase(others.begin(), others.end());
    for (auto& row : std::span{rows}.subspan(1)) {
      std::vector kept{row.cells[0]};
      for (std::size_t i = 1; i < row.cells.size(); ++i)
        if (i > names.size() || !is_other(names[i - 1])) kept.push_back(row.cells[i]);
      row.cells = std::move(kept);
    }
    std::erase_if(names, is_other);
    return rows;
  }

  error no_row(const csv_row& header, const std::string& name) const {
    return problem(header.line, "the site \"" + printable(name, 40) +
                                    "\" has no row; add one, or remove this column. "
                                    "The first row and the first column need the names of the sites");
  }

  error no_column(const csv_row& row) const {
    return problem(row.line,
                   "no column is called \"" + printable(row.cells.front(), 40) + "\"; add one, or remove this row");
  }

  /// Returns whether each pair of sites has exactly one value, and no site has one for itself. A pivot of such
  /// measurements lacks the row of one site and the column of another. Otherwise, that is the sign of a misspelt name.
  bool is_triangle() const {
    const auto has = [&](std::size_t from, std::size_t to) { return !std::isnan(ms_[from * names.size() + to]); };
    for (std::size_t from = 0; from < names.size(); ++from)
      for (std::size_t to = from; to < names.size(); ++to)
        if (from == to ? has(from, to) : has(from, to) == has(to, from)) return false;
    return std::ranges::count(lines_, std::size_t{0}) == 1;
  }

  expected<unit> read_row(const csv_row& row) {
    const auto site = find_site(names, row.cells.front());
    const auto name = '"' + printable(row.cells.front(), 40) + '"';
    if (!site && row.cells.size() == 1) return ok(); // a footnote, or the name of a pandas index
    if (!site) return no_column(row);
    if (std::exchange(lines_[*site], row.line) != 0) return problem(row.line, name + " has a second row");
    if (row.cells.size() > columns_ + 1) return problem(row.line, name + " has more values than there are sites");
    for (std::size_t to = 0; to + 1 < row.cells.size(); ++to) {
      const auto ms = milliseconds_in(row.cells[to + 1], separator_);
      if (!ms) return problem(row.line, ms.error().detail);
      ms_[*site * names.size() + to] = *ms;
    }
    return ok();
  }

  const std::string file_;
  const char separator_;
  std::size_t columns_ = 0;        ///< with values; the first of `names` are theirs
  std::vector<std::size_t> lines_; ///< of each site's row; 0: none yet
  std::vector<double> ms_;
};

expected<unit> read_matrix(site_reader matrix, std::vector<csv_row> rows, const std::vector<std::string>& wanted,
                           sim::site_matrix& sites) {
  HANSE_CHECK(matrix.read(std::move(rows), wanted));
  sites.one_way_us.clear();
  for (std::size_t from = 0; from < matrix.names.size(); ++from)
    for (std::size_t to = 0; to < matrix.names.size(); ++to) {
      HANSE_TRY(const auto ms, matrix.between(from, to));
      sites.one_way_us.push_back(
          static_cast<std::uint32_t>(std::lround(ms * (sites.round_trip_ms.empty() ? 1000 : 500))));
    }
  sites.names = std::move(matrix.names);
  return ok();
}

/// Returns the sites that the groups name, or none if some nodes take all sites in turn.
std::vector<std::string> sites_in_use(const sim::scenario& s) {
  std::set<std::string> used;
  for (const auto& group : s.groups)
    if (group.region == sim::cloud_region{}) used.insert(group.site);
  return used.contains("") ? std::vector<std::string>{} : std::vector(used.begin(), used.end());
}

} // namespace

expected<unit> read_site_file(const std::filesystem::path& file, sim::scenario& s) {
  HANSE_TRY(const auto text, read_text_file(file, site_file_size_max));
  for (const char separator : {'\t', ';', ',', '|'}) {
    auto rows = split_csv(text, separator);
    remove_row_numbers(rows, separator);
    move_names_to_front(rows, separator);
    const auto header = find_header(rows);
    if (header == rows.end()) continue;
    const site_reader matrix{file.string(), separator};
    rows.erase(rows.cbegin(), header);
    remove_margins(rows);
    const auto whole = read_matrix(matrix, rows, {}, *s.sites);
    // Published tables have holes. One matters only if it is between two sites in use.
    const auto used = sites_in_use(s);
    const auto has_column = [&rows](const std::string& name) {
      return find_site(rows.front().cells, name).has_value();
    };
    if (whole || used.empty() || !std::ranges::all_of(used, has_column)) return whole;
    return read_matrix(matrix, std::move(rows), used, *s.sites);
  }
  return error{errc::bad_value,
               file.string() +
                   ": expected a matrix with the same names of sites in its first row and its first column"};
}

void spell_sites_as_in_file(sim::scenario& s) {
  for (auto& group : s.groups)
    if (const auto site = find_site(s.sites->names, group.site)) group.site = s.sites->names[*site];
}

} // namespace hanse::app
