// The entry "stack" of a node's configuration or of a scenario, which stands for several engines.
#pragma once

#include "hanse/actors/stack.hpp"
#include "hanse/text/json/object_reader.hpp"

namespace hanse::app {

/// Returns the value of "peers" for the engine with this name.
using peers_lookup = std::function<nlohmann::json(const std::string& engine)>;

/// Reads the keys "file" and "engines". Returns the entries of the stack's engines as "engines", and those of its
/// programs also as "programs". A relative file is looked for in each of `folders`.
nlohmann::json read_stack_entry(object_reader& in, const std::vector<std::filesystem::path>& folders,
                                const peers_lookup& peers_of);

} // namespace hanse::app
