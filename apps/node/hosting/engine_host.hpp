// Runs the engines that a node has records of. A record, a key and the data of an engine change together, in several
// steps, so one lock guards them all.
#pragma once

#include "hanse/actors/engine/engine_registry.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/node/hosting/engine_key_files.hpp"
#include "hanse/node/moves/engine_transfers.hpp"
#include "hanse/node/objects/state_imports.hpp"

#include <mutex>

namespace hanse::app {

/// What a simulation and the engines of one of its nodes know of each other.
struct simulated_engines {
  std::map<std::string, std::shared_ptr<const internal::peer_list>> peers; ///< of the configured engines, by name
  std::string starting; ///< the engine whose constructor may run, for the report of a crash

  std::shared_ptr<const internal::peer_list> peers_of(const std::string& engine) const {
    return peers.contains(engine) ? peers.at(engine) : nullptr;
  }
};

/// Only guarded_engines gives access to it, so a function that takes an engine_host runs under the lock.
class engine_host {
public:
  /// `keys` must outlive the object.
  engine_host(std::filesystem::path directory, const engine_key_files& keys);

  /// Reads the records. The functions below need this call, and run the engines on `n`. Errors: those of
  /// engine_folder::open.
  expected<unit> open(hanse::node& n);

  /// Starts an engine. Errors: those of engine_key_files::key_of and engine_registry::spawn.
  expected<unit> run(const engine_record& engine);
  expected<unit> run(const engine_record& engine, key_pair key);

  /// Returns the rules for an engine that is started with `config`: see with_earlier_rules. Logs if it keeps any.
  access_rules keep_rules(const identity& engine, const engine_config& config) const;
  access_rules rules_of(const engine_record& e) const; ///< with which the engine runs

  bool is_running(const identity& engine) const;

  /// Like node::release, but first lets a plain engine answer the calls that it has, for as long as a stop of the node
  /// would. So an engine can be replaced under load.
  expected<engine_entry> release_when_idle(const identity& engine, bool moves);

  /// Remembers how an engine's start has ended. `run` does that by itself.
  void note_start(const identity& engine, const expected<unit>& started);
  error failure_of(const identity& engine) const; ///< of its last start, or `engine_down` if it has failed since

  /// The answer of a command that has started an engine.
  started_engine describe_running(const engine_record& engine) const;

  hanse::node& node() const noexcept { return *node_; }
  const engine_key_files& keys() const noexcept { return keys_; }
  engine_registry& types() noexcept { return types_; }
  engine_folder& records() noexcept { return records_; }
  engine_transfers<engine_data_reader>& exports() noexcept { return exports_; }
  engine_transfers<engine_data_writer>& imports() noexcept { return imports_; }
  unfinished_imports& state_imports() noexcept { return state_imports_; }

  /// The engines that have shared keys, and were deleted since the node's start. Nobody needs to keep their messages.
  std::set<identity>& deleted_siblings() noexcept { return deleted_siblings_; }

  simulated_engines* simulated = nullptr; ///< null in a process

private:
  hanse::node* node_ = nullptr;
  const engine_key_files& keys_;
  engine_registry types_;
  engine_folder records_;
  engine_transfers<engine_data_reader> exports_;
  engine_transfers<engine_data_writer> imports_;
  unfinished_imports state_imports_;
  std::set<identity> deleted_siblings_;
  std::map<identity, error> failed_starts_;
};

/// An engine_host with its lock. Thread-safe.
class guarded_engines {
public:
  struct unlocker {
    task_mutex* mutex;
    void operator()(engine_host*) const { mutex->unlock(); }
  };
  using locked = std::unique_ptr<engine_host, unlocker>;

  guarded_engines(std::filesystem::path directory, const engine_key_files& keys) : host_(std::move(directory), keys) {}

  /// Waits for the lock. The result holds it until it is reset or destroyed.
  [[nodiscard]] locked lock() {
    mutex_.lock();
    return {&host_, unlocker{&mutex_}};
  }

private:
  task_mutex mutex_;
  engine_host host_;
};

} // namespace hanse::app
