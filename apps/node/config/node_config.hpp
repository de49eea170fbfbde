// The configuration of a node, and functions that read and write it as JSON. Reading checks every value, but does not
// open the files that are named, except that of a stack.
#pragma once

#include "hanse/actors/node_options.hpp"
#include "hanse/protocols/routing/engine_access.hpp"

#include <filesystem>
#include <map>
#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// The range of a relay's rates, in bytes per second. The links of a slower circuit may time out, and a larger number
/// is a typing error.
inline constexpr std::uint64_t relay_rate_min = 8192, relay_rate_max = 1ull << 40;

/// An engine that the node spawns by the name of its type in the engine registry.
struct engine_config {
  std::string name;                      ///< unique in the node; [a-z0-9] then [a-z0-9._-], at most 64 characters
  std::string type;                      ///< as registered: "echo", "calculator", …
  std::filesystem::path key_file;        ///< empty: `<data_dir>/engines/<name>.key`, made on the first start
  std::vector<identity> serves;          ///< messages to these domains may reach this engine
  std::vector<std::string> serves_named; ///< the same by their names, which the node looks up at its start
  std::string parameters = "{}";         ///< the text of a JSON object, given to the engine type's factory
  std::map<std::string, identity> peers; ///< other engines, by name
  std::uint64_t store_quota_bytes = 0;   ///< 0: that of engine_options
  access_rules access;
  /// The domains that `access` has by name. Until the node's start, it has these stand-ins, which admit nobody.
  std::map<identity, std::string> callers_named;

  friend bool operator==(const engine_config&, const engine_config&) = default;
};

/// An engine that a program will host. The node's other engines find it by its protocol.
struct program_config {
  std::string name, protocol;
  identity id; ///< its peer with the node's name
  std::map<std::string, identity> peers;
};

class object_reader;

/// Reads the keys of an engine that the configuration shares with the command `spawn_engine`.
void read_engine_settings(object_reader& in, engine_config& engine);

/// A domain that the node joins when it starts, unless it is a member already.
struct domain_entry_config {
  std::string advert;             ///< a ticket (hdomain1…), or the path of a file with one or of a signed domain file
  std::filesystem::path psk_file; ///< for domains with auth psk
  std::string instance;           ///< the instance to join; empty: any
};

/// Who may control the node.
struct control_config {
  std::filesystem::path socket;    ///< for the owner, on this machine; default `<data_dir>/control.sock`
  std::vector<identity> operators; ///< nodes that may send the same commands
  bool testing = false;            ///< allows the command `inject`
  std::int64_t clock_ahead_ms = 0; ///< for tests: the node believes that it is later by so much
  bool requires_secrets = false;   ///< a program gets an engine with a name only with a secret
  bool has_agent = false;          ///< `hanse cluster run` has started the node
};

/// Metrics for Prometheus, over HTTP.
struct metrics_config {
  std::string address = "127.0.0.1";
  std::uint16_t port = 0; ///< 0: off
};

/// The options of the node, and what the program does around it: it opens files, loads plug-ins, starts engines by name
/// and serves sockets.
struct node_config : node_options {
  std::filesystem::path file; ///< where it was read from; relative paths in it start at its directory

  std::filesystem::path key_file;        ///< the node's key
  std::filesystem::path passphrase_file; ///< empty: HANSE_PASSPHRASE or the terminal, if the key has one
  std::filesystem::path log_file;        ///< empty: standard error
  control_config control;

  std::vector<std::filesystem::path> plugins;     ///< shared objects whose engine types can be used
  std::vector<std::filesystem::path> group_files; ///< for `groups`, as `hanse id group` writes them
  std::vector<engine_config> engines;
  std::vector<program_config> programs;
  std::vector<domain_entry_config> domains;
  metrics_config metrics;
  std::string mirror;                                  ///< the address of a PostgreSQL database; empty: none
  std::string trace_collector;                         ///< a URL; empty: the node sends its spans nowhere
  bool is_temporary = false;                           ///< see part_options
  std::map<std::string, std::uint64_t> quotas_by_name; ///< like `blocks.quotas`, for domains in `domains`
  /// What the node makes of each setting in the file that no longer exists. The node logs these when it starts.
  std::vector<std::string> outdated;

  std::filesystem::path data_path() const { return data_dir; }
};

/// Returns the JSON Schema of configurations.
nlohmann::json node_config_schema();

/// Reads and checks a configuration file. Errors: `io_error`; `bad_config` with every problem on a line of its own, as
/// "FILE:LINE: key.path: what is wrong; what was expected".
expected<node_config> load_node_config(const std::filesystem::path& file);

/// The same for `text`; `file` is for messages and relative paths.
expected<node_config> parse_node_config(std::string_view text, const std::filesystem::path& file);

/// The file that `hanse node init` writes: a node called `name` with defaults and an echo engine, listening on
/// `listen`.
std::string default_node_config(std::string_view name, std::string_view listen);

/// The files that `hanse node backup` copies: each file's name in the backup, and its place. The database is the last.
std::vector<std::pair<std::string, std::filesystem::path>> files_to_back_up(const node_config& config);

} // namespace hanse::app
