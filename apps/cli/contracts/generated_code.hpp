// Writes the code with which a program calls or implements an engine, from that engine's description.
//
// A description comes from a partner, so none of its text reaches the code unchecked: a name must be an identifier, and
// any other text is quoted.
#pragma once

#include "hanse/cli/contracts/interface.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"

#include <set>

namespace hanse::app::contract {

struct generated_code {
  std::string text;
  std::vector<std::string> failures; ///< for each handler that the language cannot express: its name, and why
  std::vector<std::string> notes;    ///< for each handler that a class cannot express: why, and what to use
};

generated_code cpp_header(const interface& engine, const protocol_id& protocol);
generated_code python_module(const interface& engine, const protocol_id& protocol);

// --- for both languages ---

bool is_identifier(std::string_view name);

/// Returns `name` without its namespaces, and with "_" for each character that no identifier may have.
std::string as_identifier(std::string_view name);

/// Returns a literal that both languages read as this text.
std::string literal_of(std::string_view text);

/// Hands out the names of one scope.
class name_scope {
public:
  /// `reserved` has words with spaces between them.
  explicit name_scope(std::string_view reserved);

  /// Returns `wanted`, or a similar name if that is reserved or taken.
  std::string take(const std::string& wanted);

private:
  std::set<std::string, std::less<>> reserved_, taken_;
};

/// What the writers of both languages have in common.
class code_writer {
protected:
  ~code_writer() = default;

  /// Returns the type of a part that is no field. `hint` names a struct that has no name.
  virtual expected<std::string> type_of(const part& p, const std::string& hint) = 0;

  /// Returns the types of the parts, with commas between them.
  expected<std::string> types_of(std::span<const part> parts, const std::string& hint);
};

/// Returns a text that is equal for two shapes if they describe the same type.
std::string fingerprint_of(const shape& type);

} // namespace hanse::app::contract
