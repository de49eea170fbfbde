// Records the lines of values while nlohmann's parser reads, and refuses duplicate keys and deep nesting.
#include "hanse/text/json/json_document.hpp"

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/text/terminal_text.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <functional>
#include <istream>
#include <nlohmann/json.hpp>
#include <streambuf>

namespace hanse::app {
namespace {

using nlohmann::json;

/// A value with a longer path has the line of the value around it. This bounds what each line of a file costs.
constexpr std::size_t recorded_path_size_max = 160;
constexpr std::size_t problems_max = 100; ///< of one document; each may be far longer than its cause

/// Lets a stream read a text in place, and tells how far it has come.
class text_buffer final : public std::streambuf {
public:
  explicit text_buffer(std::string_view text) {
    auto* const begin = const_cast<char*>(text.data()); // a stream buffer never writes to its input
    setg(begin, begin, begin + text.size());
  }

  std::string_view taken() const { return {eback(), static_cast<std::size_t>(gptr() - eback())}; }
  std::string_view rest() const { return {gptr(), static_cast<std::size_t>(egptr() - gptr())}; }
};

/// Says what is wrong with a text that nlohmann's parser has refused.
std::string explain_json_error(const json::exception& e) {
  // nlohmann's text reads "[json.exception.parse_error.101] parse error at line 3, column 5: what it is".
  std::string what = e.what();
  if (const auto at = what.find(": ", std::min(what.find("column "), what.size())); at != what.npos)
    what.erase(0, at + 2);
  if (what.find("ill-formed UTF-8") != what.npos) return "not valid JSON: this is not UTF-8; save the file as UTF-8";
  if (what.ends_with("\xe2'") || what.find("\xe2';") != what.npos || what.find("\xc2'") != what.npos)
    return "not valid JSON: a typographic quote, dash or space stands outside of a string; type it again as ASCII";
  return "not valid JSON: " + printable(what, 200);
}

/// Builds the values of a text, and records the line of each value that begins in another line than the value around
/// it. A callback of nlohmann's own builder would take quadratic time for a list of objects.
class line_scanner final : public json::json_sax_t {
public:
  explicit line_scanner(std::string_view text, std::size_t depth_max = json_depth_max, bool records_lines = true)
      : input_(text), depth_max_(depth_max), records_lines_(records_lines) {}

  /// Throws std::runtime_error for text that is not JSON, duplicate keys and deep nesting.
  json parse() {
    std::istream in{&input_};
    json::sax_parse(in, static_cast<json::json_sax_t*>(this));
    return std::move(root_);
  }

  /// The line that the parser has reached.
  std::size_t line() {
    const auto taken = input_.taken();
    // After a number the parser has taken one character more than the value, possibly the end of the line.
    for (; counted_ + 1 < taken.size(); ++counted_) line_ += taken[counted_] == '\n' ? 1 : 0;
    return line_;
  }

  bool null() override { return add(nullptr); }
  bool boolean(bool value) override { return add(value); }
  bool number_integer(number_integer_t value) override { return add(value); }
  bool number_unsigned(number_unsigned_t value) override { return add(value); }
  bool number_float(number_float_t value, const string_t&) override { return add(value); }
  bool string(string_t& value) override { return add(std::move(value)); }
  bool binary(binary_t&) override { return false; } // JSON has none
  bool start_object(std::size_t) override { return add(json::value_t::object); }
  bool start_array(std::size_t) override { return add(json::value_t::array); }
  bool end_object() override { return end_array(); }

  bool end_array() override {
    open_.pop_back();
    return true;
  }

  bool key(string_t& name) override {
    const auto [member, is_new] = open_.back().value->get_ref<json::object_t&>().try_emplace(name);
    if (!is_new) throw std::runtime_error{"the key \"" + printable(name, 200) + "\" occurs twice"};
    member_ = &*member;
    return true;
  }

  bool parse_error(std::size_t, const std::string&, const json::exception& e) override {
    if (input_.taken().ends_with('/') && input_.rest().starts_with('*') && input_.rest().find("*/", 1) == npos)
      throw std::runtime_error{"not valid JSON: a comment begins here and has no end; close it with */"};
    throw std::runtime_error{explain_json_error(e)};
  }

  std::map<std::string, std::size_t, std::less<>> lines;

private:
  static constexpr auto npos = std::string_view::npos;

  /// An array or object whose end has not been read yet.
  struct level {
    json* value = nullptr;
    std::size_t line = 0;
    std::size_t path_size = 0; ///< its path is the beginning of `path_`
  };

  void record_line_of(const json& value) {
    const bool has_own_line = open_.empty() || open_.back().line != line();
    if (!open_.empty() && (has_own_line || value.is_structured())) extend_path(open_.back());
    if (has_own_line && path_.size() <= recorded_path_size_max) lines.emplace(path_, line());
  }

  bool add(json value) {
    if (records_lines_) record_line_of(value);
    auto& added = next_place();
    added = std::move(value);
    if (!added.is_structured()) return true;
    if (open_.size() >= depth_max_) throw std::runtime_error{"nested deeper than " + std::to_string(depth_max_)};
    open_.push_back({&added, records_lines_ ? line() : 0, path_.size()});
    return true;
  }

  json& next_place() {
    if (open_.empty()) return root_;
    auto& around = *open_.back().value;
    return around.is_array() ? around.emplace_back() : member_->second;
  }

  /// Makes `path_` the path of the next value in `around`.
  void extend_path(const level& around) {
    path_.resize(around.path_size);
    if (around.value->is_array())
      path_ += "[" + std::to_string(around.value->size()) + "]";
    else
      path_.append(path_.empty() ? "" : ".").append(member_->first);
  }

  text_buffer input_;
  std::size_t depth_max_;
  bool records_lines_;
  json root_;
  json::object_t::value_type* member_ = nullptr; ///< the one whose key was read last
  std::string path_;
  std::size_t counted_ = 0, line_ = 1;
  std::vector<level> open_;
};

/// Calls `change` for every text and key in `value`.
void change_texts(json& value, const std::function<std::string(const std::string&)>& change) {
  if (value.is_string()) value = change(value.get_ref<const std::string&>());
  if (!value.is_structured()) return;
  for (auto& item : value) change_texts(item, change);
  if (!value.is_object()) return;
  auto renamed = json::object();
  for (const auto& [key, item] : value.items()) renamed[change(key)] = std::move(item);
  value = std::move(renamed);
}

bool has_bytes(const json& value) {
  return value.is_binary() || (value.is_structured() && std::any_of(value.begin(), value.end(), has_bytes));
}

json with_bytes_in_hex(json value) {
  if (value.is_binary()) return to_hex(std::as_bytes(std::span{value.get_binary()}));
  if (value.is_structured())
    for (auto& item : value) item = with_bytes_in_hex(std::move(item));
  return value;
}

/// nlohmann's library handles only UTF-8, so other bytes pass through it as this mark and two hexadecimal digits. The
/// mark is a hash of the whole text, which therefore cannot contain it.
std::string byte_mark_for(std::string_view text) {
  return to_hex(blake2b_256(as_byte_view(text)).view().first(12));
}

/// Calls `parse` on `text`, and turns the escapes "\udc80" to "\udcff" into their bytes.
json parse_with_bytes(std::string_view text, const std::function<json(std::string_view)>& parse) {
  if (text.find("\\udc") == text.npos) return parse(text);
  const auto mark = byte_mark_for(text);
  const auto is_one_of = [](std::string_view allowed, char c) { return allowed.find(c) != allowed.npos; };
  std::string marked;
  for (auto rest = text; !rest.empty();) {
    std::size_t size = rest.front() == '\\' ? 2 : 1;
    if (rest.size() >= 6 && rest.starts_with("\\u") && is_one_of("dD", rest[2])) {
      if (is_one_of("89abAB", rest[3])) size = 12; // a pair of surrogates
      if (rest.starts_with("\\udc") && is_one_of("89abcdef", rest[4]) && is_one_of("0123456789abcdef", rest[5])) {
        marked += mark;
        rest.remove_prefix(4);
      }
    }
    marked += rest.substr(0, size);
    rest.remove_prefix(std::min(size, rest.size()));
  }
  auto value = parse(marked);
  change_texts(value, [&](const std::string& given) {
    std::string restored;
    std::size_t from = 0;
    for (auto at = given.find(mark); at != given.npos; from = at + mark.size() + 2, at = given.find(mark, from)) {
      restored += given.substr(from, at - from);
      restored += static_cast<char>(std::stoi(given.substr(at + mark.size(), 2), nullptr, 16));
    }
    return restored + given.substr(from);
  });
  return value;
}

/// Counts brackets outside of strings. A callback of nlohmann's parser would take quadratic time for a list of objects.
bool nests_deeper_than(std::string_view text, std::size_t depth_max) {
  std::size_t depth = 0;
  bool in_string = false, is_escaped = false;
  for (const char c : text) {
    if (c == '"' && !is_escaped) in_string = !in_string;
    is_escaped = c == '\\' && !is_escaped;
    if (in_string) continue;
    if ((c == '[' || c == '{') && ++depth > depth_max) return true;
    if ((c == ']' || c == '}') && depth > 0) --depth;
  }
  return false;
}

/// Makes integers from 0 up unsigned, as the parser does. Returns false if `value` has more than `depth_max` levels.
bool make_as_parsed(json& value, std::size_t depth_max) {
  if (value.type() == json::value_t::number_integer && value.get<std::int64_t>() >= 0)
    value = value.get<std::uint64_t>();
  if (!value.is_structured()) return true;
  if (depth_max == 0) return false;
  for (auto& item : value)
    if (!make_as_parsed(item, depth_max - 1)) return false;
  return true;
}

/// Returns the size of the comment at the beginning of `text`: 0 if there is none, and npos if it has no end.
std::size_t comment_size(std::string_view text) {
  if (!text.starts_with('/')) return 0;
  if (text.starts_with("//")) return std::min(text.find_first_of("\r\n"), text.size());
  if (!text.starts_with("/*")) return 0;
  const auto end = text.find("*/", 2);
  return end == text.npos ? end : end + 2;
}

/// "FILE:LINE: ", or "" without a file.
std::string place(const std::filesystem::path& file, std::size_t line) {
  if (file.empty()) return {};
  return file.string() + (line > 0 ? ":" + std::to_string(line) : "") + ": ";
}

/// How many insertions, deletions, replacements and swaps of neighbours turn one word into the other.
std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::vector<std::size_t>> d(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) d[i][0] = i;
  for (std::size_t j = 0; j <= b.size(); ++j) d[0][j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    for (std::size_t j = 1; j <= b.size(); ++j) {
      d[i][j] = std::min({d[i - 1][j] + 1, d[i][j - 1] + 1, d[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      auto swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) d[i][j] = std::min(d[i][j], d[i - 2][j - 2] + 1);
    }
  }
  return d[a.size()][b.size()];
}

} // namespace

expected<json_document> json_document::parse(std::string_view text, const std::filesystem::path& file,
                                             std::size_t size_max) {
  if (text.size() > size_max)
    return error{errc::bad_config, place(file, 0) + "larger than " + std::to_string(size_max) + " bytes"};
  json_document document;
  const auto scan = [&](std::string_view plain) {
    line_scanner scanner{plain};
    try {
      auto root = scanner.parse();
      document.lines_ = std::move(scanner.lines);
      return root;
    } catch (const std::runtime_error& e) {
      throw std::runtime_error{place(file, scanner.line()) + e.what()};
    }
  };
  try {
    document.root_ = std::make_shared<const json>(file.empty() ? parse_with_bytes(text, scan) : scan(plain_json(text)));
  } catch (const std::runtime_error& e) {
    return error{errc::bad_config, e.what()};
  }
  document.file_ = file;
  return document;
}

expected<json_document> json_document::of(json root) {
  if (!make_as_parsed(root, json_depth_max))
    return error{errc::bad_config, "nested deeper than " + std::to_string(json_depth_max)};
  json_document document;
  document.root_ = std::make_shared<const json>(std::move(root));
  return document;
}

json_document json_document::with_root(json root) const {
  auto copy = *this;
  copy.root_ = std::make_shared<const json>(std::move(root));
  return copy;
}

std::size_t json_document::line_of(std::string_view path) const {
  while (true) {
    if (auto i = lines_.find(path); i != lines_.end()) return i->second;
    if (path.empty()) return 0;
    auto cut = path.find_last_of(".[");
    path = cut == std::string_view::npos ? std::string_view{} : path.substr(0, cut);
  }
}

void problem_list::add(const std::string& path, std::string what) {
  if (problems_.size() == problems_max)
    problems_.emplace(SIZE_MAX, place(document_->file(), 0) + "there are more problems; mend these first");
  if (problems_.size() > problems_max) return;
  const auto line = document_->line_of(path);
  problems_.emplace(line, place(document_->file(), line) + (path.empty() ? "" : path + ": ") + what);
}

error problem_list::to_error() const {
  std::string detail;
  for (const auto& [line, text] : problems_) detail += (detail.empty() ? "" : "\n") + text;
  return {errc::bad_config, std::move(detail)};
}

std::string to_line(const json& value, int indent) {
  if (has_bytes(value)) return to_line(with_bytes_in_hex(value), indent);
  if (has_only_utf8(value)) return value.dump(indent);
  const auto mark = byte_mark_for(value.dump(-1, ' ', false, json::error_handler_t::ignore));
  auto marked = value;
  change_texts(marked, [&](std::string_view rest) {
    std::string text;
    while (!rest.empty()) {
      const auto character = take_character(rest);
      text += is_utf8(character) ? std::string{character} : mark + to_hex(as_byte_view(character));
    }
    return text;
  });
  const auto dumped = marked.dump(indent);
  std::string text;
  std::size_t from = 0;
  for (auto at = dumped.find(mark); at != dumped.npos; from = at + mark.size(), at = dumped.find(mark, from))
    text += dumped.substr(from, at - from) + "\\udc";
  return text + dumped.substr(from);
}

expected<json> parse_json(std::string_view text, std::size_t depth_max) {
  if (nests_deeper_than(text, depth_max))
    return error{errc::too_deep, "nested deeper than " + std::to_string(depth_max)};
  try {
    return parse_with_bytes(text, [](std::string_view plain) { return json::parse(plain); });
  } catch (const json::exception& e) {
    return error{errc::bad_value, explain_json_error(e)};
  }
}

expected<json> parse_json_strictly(std::string_view text, std::size_t depth_max) {
  try {
    return parse_with_bytes(text,
                            [=](std::string_view plain) { return line_scanner{plain, depth_max, false}.parse(); });
  } catch (const std::runtime_error& e) {
    return error{errc::bad_value, e.what()};
  }
}

std::size_t parsing_cost(std::string_view text) {
  constexpr std::size_t copies = 3;      // the text, and two buffers of the lexer
  constexpr std::size_t item_bytes = 48; // a list doubles its capacity, and is copied when it is destroyed
  constexpr std::size_t list_bytes = 80, member_bytes = 48, string_bytes = 48;
  constexpr std::size_t mark_bytes = 100; // see `parse_with_bytes`
  auto cost = copies * text.size();
  bool in_string = false, is_escaped = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"' && !is_escaped) {
      in_string = !in_string;
      if (in_string) cost += string_bytes;
    }
    is_escaped = c == '\\' && !is_escaped;
    if (is_escaped && text.substr(at).starts_with("\\udc")) cost += mark_bytes;
    if (in_string) continue;
    if (c == ',') cost += item_bytes;
    if (c == ':') cost += member_bytes;
    if (c == '[' || c == '{') cost += list_bytes;
  }
  return cost;
}

std::string plain_json(std::string_view text) {
  std::string plain{text};
  auto comma = plain.npos; // that follows an item and may be the last one
  char previous = ',';
  for (std::size_t at = 0; at < plain.size(); ++at) {
    if (const auto size = comment_size(text.substr(at)); size > 0) {
      if (size == text.npos) break; // the parser refuses it
      for (const auto end = at + size; at < end; ++at)
        if (plain[at] != '\n') plain[at] = ' ';
      --at;
      continue;
    }
    const char c = plain[at];
    if (c == ' ' || c == '\t' || c == '\r' || c == '\n') continue;
    if ((c == ']' || c == '}') && comma != plain.npos) plain[comma] = ' ';
    comma = c == ',' && previous != ',' && previous != '[' && previous != '{' ? at : plain.npos;
    previous = c;
    if (c != '"') continue;
    for (++at; at < plain.size() && plain[at] != '"'; ++at)
      if (plain[at] == '\\') ++at;
  }
  return plain;
}

bool has_only_utf8(const json& value) {
  if (value.is_string()) return is_utf8(value.get_ref<const std::string&>());
  if (value.is_array()) return std::ranges::all_of(value.get_ref<const json::array_t&>(), has_only_utf8);
  if (!value.is_object()) return true;
  for (const auto& [key, item] : value.get_ref<const json::object_t&>())
    if (!is_utf8(key) || !has_only_utf8(item)) return false;
  return true;
}

bool looks_like_object(std::string_view text) {
  const auto plain = plain_json(text);
  const auto first = plain.find_first_not_of(" \t\r\n");
  return first != plain.npos && plain[first] == '{';
}

std::string describe(const json& value) {
  if (value.is_object()) return "an object";
  if (value.is_array()) return "a list";
  const auto text = printable(to_line(value), 40);
  return (value.is_string() ? "the text " : value.is_number() ? "the number " : "") + text;
}

std::string alternatives(const std::vector<std::string>& words) {
  std::string text;
  for (std::size_t i = 0; i < words.size(); ++i)
    text += (i == 0 ? "" : i + 1 == words.size() ? " or " : ", ") + words[i];
  return text;
}

std::string closest_word(std::string_view word, const std::vector<std::string>& known) {
  std::string best;
  if (word.size() > 64) return best; // too long to be a typing error
  auto best_distance = std::max<std::size_t>(1, word.size() / 3) + 1;
  for (const auto& candidate : known) {
    auto distance = edit_distance(word, candidate);
    if (word.size() >= 3 && candidate.starts_with(word)) distance = 1;
    if (distance < best_distance) {
      best_distance = distance;
      best = candidate;
    }
  }
  return best;
}

std::string suggestion(std::string_view word, const std::vector<std::string>& known) {
  const auto close = closest_word(word, known);
  return close.empty() ? "" : "; did you mean \"" + close + "\"?";
}

} // namespace hanse::app
