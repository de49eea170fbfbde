// The keys "callers" and "handler_callers" of an engine, in a configuration, a command and the engine's record.
#pragma once

#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/text/json/object_reader.hpp"

namespace hanse::app {

/// Finds the domain that "members_of" names.
using domain_finder = std::function<expected<identity>(const std::string&)>;

access_rules read_access_rules(object_reader& in, const domain_finder& find_domain);

/// Reads the fields of one rule.
caller_set read_caller_set(object_reader& in, const domain_finder& find_domain);

/// Returns the rules of an engine that had `earlier` and is now started with `given`. A rule stays until another one
/// takes its place, so only {"anybody": true} opens an engine or a handler.
access_rules with_earlier_rules(access_rules given, const access_rules& earlier);

/// Adds the keys that `rules` need to an object, and reads them from one that this function wrote.
/// Errors: those of identity::parse. Throws nlohmann::json::exception for other types.
void write_access_rules(const access_rules& rules, nlohmann::json& settings);
expected<access_rules> stored_access_rules(const nlohmann::json& settings);

} // namespace hanse::app
