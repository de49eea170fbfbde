// Engines that live in programs at the client socket, written in any language. An actor receives the engine's messages,
// which go to the socket as lines.
// docs/reference/clients.md describes the lines.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/node/clients/program_engine.hpp"
#include "hanse/node/hosting/engine_host.hpp"
#include "hanse/node/life/node_life.hpp"

namespace hanse::app {

/// Thread-safe. The arguments of the constructor must outlive the object.
class program_engines {
public:
  program_engines(const node_parts& parts, const node_life& life, const engine_key_files& keys,
                  guarded_engines& engines, bool requires_secrets)
      : parts_(parts), life_(life), keys_(keys), engines_(engines), requires_secrets_(requires_secrets) {}

  /// Returns when the program disconnects, or its engine is stopped or taken over.
  expected<empty_reply> host(const host_engine_request& request, control_request& program);

private:
  /// Returns the key of a program's engine, which is always the same for a name or a seed.
  expected<key_pair> key_for(const std::string& name, byte_view seed) const;

  /// Returns the engine that the request takes over, or null if it must be opened. Errors: `permission_denied`,
  /// `bad_config`.
  expected<std::shared_ptr<program_engine>> find_running(const host_engine_request& request,
                                                         const control_request& program);
  expected<std::shared_ptr<program_engine>> open(const host_engine_request& request, const engine_entry& e);

  /// Checks that a program may run the named engine `e`, and gives it the rules that it keeps.
  expected<unit> claim(engine_host& h, engine_entry& e, const access_rules& given, const std::string& secret,
                       bool is_durable) const;

  const node_parts& parts_;
  const node_life& life_;
  const engine_key_files& keys_;
  guarded_engines& engines_;
  const bool requires_secrets_;
  task_mutex names_mutex_;                                       ///< one program at a time takes a name for its engine
  std::map<std::string, std::weak_ptr<program_engine>> running_; ///< by name, under that lock
};

/// Connects to the node of an engine, which is given as "hengine1…". For a program, the address counts as
/// advertised by another node.
expected<dial_engine_request::reply> dial_engine(const node_parts& n, const dial_engine_request& request,
                                                 control_request& context);
expected<declared_engines_request::reply> declared_engines(const node_parts& n, const declared_engines_request&,
                                                           control_request&);

} // namespace hanse::app
