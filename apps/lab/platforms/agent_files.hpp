// The files that the runner and the agent in a node's process exchange. lab/agent/lab_agent.hpp says what
// an agent does.
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/lab/checks/testimony.hpp"
#include "hanse/lab/plan/work.hpp"

#include <filesystem>
#include <nlohmann/json_fwd.hpp>

namespace hanse::sim {

/// This form is for the files between the processes of one run. It has the values of an action's keys in their order.
void to_json(nlohmann::json& out, const action& a);
void from_json(const nlohmann::json& in, action& a);

} // namespace hanse::sim

namespace hanse::app {

struct agent_config {
  std::uint32_t node = 0;
  std::vector<std::string> names, identities;   ///< of all nodes; an identity is empty if the runner cannot know it
  std::map<std::string, std::uint32_t> engines; ///< the nodes of the engines that a configuration names, by identity
  std::uint64_t key_seed = 0;                   ///< of the engines of the work
  bool has_engine = false, has_domain = false, gossip = true, strangers = false;
  std::string domain;        ///< its name
  bool shapes_links = false; ///< the node shapes and blocks its links as the runner tells it
  time_ms heal_ms = 0;       ///< when the work and all misbehaviour end
  time_ms converge_ms = 0;
  std::map<std::uint64_t, sim::action> sends; ///< by number: those of this node, and all that may cause replies
  std::vector<sim::action> misbehaviour;      ///< of all byzantine and faulty nodes
};

/// Planned messages have the numbers below this one. The last message of node N, after the faults, has this one plus N.
inline constexpr std::uint64_t first_probe = 1ULL << 31;

/// A reply has the number of its cause plus this.
inline constexpr std::uint64_t reply_step = 1ULL << 32;

/// `directory` is the node's.
expected<unit> write_orders(const std::filesystem::path& directory, const agent_config& orders);
expected<agent_config> read_orders(const std::filesystem::path& directory);

/// The file is beside the node's directory, so that a step which restores that directory does not set it back.
std::filesystem::path testimony_file(const std::filesystem::path& directory);

std::string line_of(const sim::testimony& t);

/// Leaves out a last line that is still being written. Errors: `bad_value`, `not_found`.
expected<std::vector<sim::testimony>> read_testimony(const std::filesystem::path& file, std::uint32_t nodes);

} // namespace hanse::app
