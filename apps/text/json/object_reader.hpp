// Reads JSON objects strictly: reports wrong types, values out of range and unknown keys with their line.
#pragma once

#include "hanse/crypto/identity.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/units.hpp"

#include <functional>
#include <optional>

namespace hanse::app {

/// Returns a whole number from 0, which may be written as 2000.0 or 2e3, or nothing for any other value.
std::optional<std::uint64_t> whole_number_of(const nlohmann::json& value);

/// Reads one object. A getter that finds a problem adds it to the list and returns the fallback, so that reading goes
/// on. finish() reports the keys that no getter read.
class object_reader {
public:
  /// Adds a problem if `value` is no object. Then every key is missing.
  object_reader(problem_list& problems, const nlohmann::json& value, std::string path);

  /// Returns the JSON Schema of the objects that `use` reads, by trying which keys it looks for. In lists, the keys of
  /// an object may depend on "do". A variable like "${calls}" may stand for any value.
  static nlohmann::json schema_of(const std::function<void(object_reader&)>& use, const std::string& path = "",
                                  const std::string& kind = "");
  /// Adds to the schema what `key` may be. Only needed after find().
  void note_schema(const std::string& key, const nlohmann::json& form);

  bool has(const std::string& key) const;
  std::string path_of(const std::string& key) const;
  void problem(const std::string& key, std::string what);

  /// The raw value, or nullptr. A value with text that is not UTF-8 is a problem.
  const nlohmann::json* find(const std::string& key);
  const nlohmann::json* require(const std::string& key, std::string_view expected);

  std::string text(const std::string& key, std::string fallback = {});
  std::string required_text(const std::string& key);
  /// A path, which may have any bytes but zero.
  std::string file_name(const std::string& key, bool required = false);
  /// A text that must be one of `choices`; the first is the fallback. `schema_of` tries the first and the last.
  std::string choice(const std::string& key, const std::vector<std::string>& choices);
  std::string required_choice(const std::string& key, const std::vector<std::string>& choices);
  /// The name of an engine or of a test node: 1 to 64 of a-z, 0-9, ".", "_" and "-".
  std::string name(const std::string& key);
  /// A protocol, "NAME/VERSION"; without a fallback it is required.
  std::string protocol(const std::string& key, const std::string& fallback = {});
  /// A whole number. A time or a size may also be a text with a unit. Without `unit`, the key's name tells which it is.
  std::uint64_t number(const std::string& key, std::uint64_t min, std::uint64_t max, std::uint64_t fallback,
                       std::optional<number_unit> unit = {});
  /// The same for 32 bits.
  std::uint32_t count(const std::string& key, std::uint32_t min, std::uint32_t max, std::uint32_t fallback);
  /// A decimal number from 0 to `max`; 0 if the key is missing.
  double decimal(const std::string& key, double max);
  bool flag(const std::string& key, bool fallback = false);
  std::vector<std::string> texts(const std::string& key);
  /// Reads an object of texts, if there is one. Numbers and booleans become texts as they are written.
  void texts_by_key(const std::string& key, std::map<std::string, std::string>& values);
  /// A JSON list: the arguments of a message.
  const nlohmann::json& required_list(const std::string& key);
  /// The text of a JSON object; "{}" if the key is missing.
  std::string object_text(const std::string& key);

  /// Calls `use` for the object at `key`, if there is one.
  void object(const std::string& key, const std::function<void(object_reader&)>& use);
  /// Calls `use` for every object of the list at `key`, and then reports its unknown keys.
  void each(const std::string& key, const std::function<void(object_reader&)>& use);

  /// The keys of this object in order. They do not count as read.
  std::vector<std::string> keys() const;

  /// Adds a problem for every key that was not read.
  void finish();

  /// The whole object, or nullptr if the value is none. Its keys do not count as read.
  const nlohmann::json* whole() const noexcept { return object_; }
  const std::string& path() const noexcept { return path_; }
  problem_list& problems() noexcept { return problems_; }

private:
  /// The value at `key`, if there is one and it `fits`. Adds a problem if it does not. `type` is for the schema.
  const nlohmann::json* take(const std::string& key, const char* type, std::string_view expected,
                             const std::function<bool(const nlohmann::json&)>& fits);
  /// The same for a `value` that has been looked up already.
  const nlohmann::json* check(const nlohmann::json* value, const std::string& key, const char* type,
                              std::string_view expected, const std::function<bool(const nlohmann::json&)>& fits);

  problem_list& problems_;
  const nlohmann::json* object_;
  std::string path_;
  std::vector<std::string> known_;          ///< the keys that getters have looked for
  std::vector<const nlohmann::json*> read_; ///< the values that they have found
  nlohmann::json* schema_ = nullptr;        ///< of the keys that were looked for; null unless schema_of reads
  std::vector<std::string> required_;       ///< by schema_of
  bool has_all_ = false;                    ///< every key seems to be there
};

} // namespace hanse::app
