// Queries running nodes repeatedly over their control sockets and computes rates.
#pragma once

#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/routes.hpp"

namespace hanse::app {

inline constexpr std::size_t watched_nodes_max = 64;   ///< each needs a thread while it is queried
inline constexpr std::size_t watched_domains_max = 16; ///< domains of each node whose members are queried

/// How long `hanse top` and the dashboard wait for a node that hangs, before they show the others without it.
inline constexpr std::chrono::milliseconds answer_wait{900};

/// What is remembered of a node between two observations.
struct node_memory {
  /// The value of a counter when it last changed.
  struct sample {
    double at_s = 0;
    std::uint64_t total = 0;
    std::optional<double> per_s;
  };
  std::string name, identity;
  std::uint64_t pid = 0;
  double at_s = 0;                        ///< time of the last answer in this life; 0: none
  std::map<std::string, sample> counters; ///< by path
};

/// Not thread-safe.
class observer {
public:
  /// Watches the nodes behind these sockets, in this order.
  explicit observer(std::vector<std::filesystem::path> sockets);

  /// Queries all nodes at once. A node that does not answer within `wait` is shown as silent, with its last known name.
  /// Returns {at_ms, interval_ms (null in the first call), nodes: [{socket, ok, …}]}. A counter is {"total": n,
  /// "per_s": x}; per_s is null until there are two answers from one life of the node.
  /// See docs/reference/monitoring.md.
  nlohmann::json look(std::chrono::milliseconds wait, const stop_event* cancel = nullptr);

  /// Lets the nodes examine themselves, and waits for that. Otherwise a first look lacks findings that take long.
  void await_findings(const stop_event* cancel) const;

  const std::vector<std::filesystem::path>& sockets() const noexcept { return sockets_; }

private:
  std::vector<std::filesystem::path> sockets_;
  std::vector<node_memory> memories_;
  std::optional<steady_time> looked_;
};

/// Returns `name` with the end of `id`, which tells it from a namesake: "kiel #7xq4".
std::string distinct_name(std::string_view name, std::string_view id);

/// Prepares the result of observer::look() for people: nodes, domains and topics that share a name get distinct ones.
nlohmann::json with_distinct_names(nlohmann::json view);

/// The steps of one trace at several nodes.
struct trace_path {
  struct asked_node {
    std::filesystem::path socket = {};
    error failure = {};
    std::size_t events = 0;
    bool is_cut_off = false;
  };
  std::string trace = {};
  std::vector<trace_step> events = {}; ///< by time, so those of machines whose clocks differ may be out of order
  std::vector<asked_node> nodes = {};
};

/// Returns {trace, events, nodes: [{socket, ok, events (count), is_cut_off, error}]}.
nlohmann::json json_of(const trace_path& path);

/// Collects the steps of one trace from all nodes.
trace_path path_of_trace(const std::vector<std::filesystem::path>& sockets, const std::string& trace,
                         std::chrono::milliseconds wait, const stop_event* cancel = nullptr);

/// Returns the traces of the nodes that answer, each once, newest first.
traces_request::reply newest_traces(const std::vector<std::filesystem::path>& sockets, std::chrono::milliseconds wait,
                                    const stop_event* cancel = nullptr);

/// Returns the given sockets and those in a cluster's directory (DIR/NAME/data/control.sock), or else the usual one.
/// Errors: `not_found` (no node in that directory), `table_full` (over `most`).
expected<std::vector<std::filesystem::path>> sockets_to_watch(const std::vector<std::string>& given,
                                                              const std::string& cluster,
                                                              std::size_t most = watched_nodes_max);

} // namespace hanse::app
