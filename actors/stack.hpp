// A stack is the list of the engines that each node of a system runs. A test, a scenario and a node's configuration
// read it from the same file. docs/guide/composing.md explains it. This header does not need CAF's.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <filesystem>
#include <map>
#include <vector>

namespace hanse {

struct stack_engine {
  std::string name;
  std::string type = {};                 ///< in an engine_registry; empty for a program
  std::string parameters = "{}";         ///< the text of a JSON object
  std::vector<std::string> command = {}; ///< of a program that hosts the engine
  std::string protocol = {};             ///< of that program's engine
};

/// The identities of a system's engines, by their node's name and then by their own.
using stack_members = std::map<std::string, std::map<std::string, identity>>;

struct stack {
  std::vector<stack_engine> engines;

  /// Reads `{"engines": [{"name": …, "type": …}, …]}`. Errors: `io_error`, `bad_config`.
  static expected<stack> load(const std::filesystem::path& file);

  /// Changes engines by their names, as in `{"ordering": {"type": "jolteon"}}`. An engine that gets another `type` or
  /// `command` loses its `parameters`. Error: `bad_config`.
  expected<stack> with(std::string_view changes) const;
};

/// Returns the engine of this name at each node. Error: `bad_config` if a node lacks it.
expected<std::map<std::string, identity>> peers_in(const stack_members& members, const std::string& engine);

} // namespace hanse
