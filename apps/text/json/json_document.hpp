// Parses JSON and keeps the line of every value, so that error messages can point at it.
#pragma once

#include "hanse/crypto/error.hpp"

#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace hanse::app {

inline constexpr std::size_t json_depth_max = 32;          ///< nested arrays and objects; far over any real file
inline constexpr std::size_t json_file_size_max = 1 << 20; ///< bytes of a configuration or scenario

/// Parsed JSON and where its values are. Paths read "engines[2].parameters.size"; the root's path is "".
class json_document {
public:
  /// Parses `text`. `file` is for messages; it is empty if the text comes from elsewhere. Errors: `bad_config` with
  /// "FILE:LINE: …" for text that is not JSON, a duplicate key, and too deep nesting. Only text from elsewhere may
  /// have the bytes that to_line() escapes, and only a file may have what plain_json() removes.
  static expected<json_document> parse(std::string_view text, const std::filesystem::path& file,
                                       std::size_t size_max = json_file_size_max);

  /// Returns the values that `parse` would find in `to_line(root)`. They have no lines. Errors: `bad_config` for too
  /// deep nesting.
  static expected<json_document> of(nlohmann::json root);

  const nlohmann::json& root() const noexcept { return *root_; }
  const std::filesystem::path& file() const noexcept { return file_; }

  /// The line of the value at `path`, or of the closest value around it; 0 if the document has no lines.
  std::size_t line_of(std::string_view path) const;

  /// A copy with other content, such as a scenario with its variables filled in. Keeps the lines of the original text.
  json_document with_root(nlohmann::json root) const;

private:
  json_document() = default;

  std::filesystem::path file_;
  std::shared_ptr<const nlohmann::json> root_;
  std::map<std::string, std::size_t, std::less<>> lines_;
};

/// The problems of one document, collected so that a person sees all of them at once.
class problem_list {
public:
  explicit problem_list(const json_document& document) : document_(&document) {}

  void add(const std::string& path, std::string what);
  bool empty() const noexcept { return problems_.empty(); }
  const json_document& document() const noexcept { return *document_; }

  /// `bad_config`; one problem a line, in the order of the file: "FILE:LINE: path: what".
  error to_error() const;

private:
  const json_document* document_;
  std::multimap<std::size_t, std::string> problems_; ///< by line
};

/// `value` as JSON, on one line unless `indent` is 0 or more. A byte that is not UTF-8, as a path may have, is written
/// "\udcXX", like Python's surrogateescape. Binary values are written in hexadecimal.
std::string to_line(const nlohmann::json& value, int indent = -1);

/// Parses JSON, including what to_line() writes. Errors: `too_deep`, `bad_value`.
expected<nlohmann::json> parse_json(std::string_view text, std::size_t depth_max = json_depth_max);

/// Like parse_json, but it refuses a key that occurs twice. Error: `bad_value`.
expected<nlohmann::json> parse_json_strictly(std::string_view text, std::size_t depth_max);

/// Estimates the bytes of memory that parsing `text` takes at its peak, without parsing it.
std::size_t parsing_cost(std::string_view text);

/// Replaces comments, and commas after a last item, by spaces. Every line keeps its number.
std::string plain_json(std::string_view text);

/// Whether all texts and keys in `value` are UTF-8.
bool has_only_utf8(const nlohmann::json& value);

/// Whether `text` begins as a JSON object does.
bool looks_like_object(std::string_view text);

/// Describes `value` in a message: "an object", "a list", "the number 7", "the text …".
std::string describe(const nlohmann::json& value);

/// Returns "a, b or c".
std::string alternatives(const std::vector<std::string>& words);

/// The word of `known` that is closest to `word`, or "" if none is similar.
std::string closest_word(std::string_view word, const std::vector<std::string>& known);

/// "; did you mean "WORD"?" with the closest word of `known`, or "".
std::string suggestion(std::string_view word, const std::vector<std::string>& known);

} // namespace hanse::app
