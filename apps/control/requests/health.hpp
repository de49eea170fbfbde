// The requests about how well a node does: its counters, its findings, and who holds its capacity.
#pragma once

#include "hanse/control/requests/request.hpp"

namespace hanse::app {

struct sent_count {
  std::uint64_t sent = 0;

  void fields(field_list& f) { f("sent", sent); }
};

struct two_way_counts {
  std::uint64_t sent = 0, received = 0;

  void fields(field_list& f) {
    f("sent", sent);
    f("received", received);
  }
};

struct message_counts {
  std::uint64_t sent = 0, received = 0, delivered = 0;

  void fields(field_list& f) {
    f("sent", sent);
    f("received", received);
    f("delivered", delivered);
  }
};

struct bundle_counts {
  std::uint64_t sent = 0, received = 0, relayed = 0;

  void fields(field_list& f) {
    f("sent", sent);
    f("received", received);
    f("relayed", relayed);
  }
};

struct protocol_counts {
  std::uint64_t messages = 0, size = 0;

  void fields(field_list& f) {
    f("messages", messages);
    f("bytes", size);
  }
};

struct counters_request {
  static constexpr request_info info{"counters", audience::scripts,
                                     "Counts what the node has handled and dropped, like `hanse counters`."};
  void fields(field_list&) {}

  struct reply {
    std::map<std::string, std::uint64_t> drops = {};
    message_counts messages = {};
    bundle_counts bundles = {};
    two_way_counts batches = {}, wire_bytes = {};
    std::optional<sent_count> advert_bytes = {}, own_messages = {};
    std::optional<std::map<std::string, protocol_counts>> protocols = {};

    void fields(field_list& f) {
      f("drops", drops, "by reason, without those at 0");
      f("messages", messages);
      f("bundles", bundles);
      f("batches", batches);
      f("bytes", wire_bytes);
      f("advert_bytes", advert_bytes, "only at a node for testing");
      f("own_messages", own_messages, "only at a node for testing");
      f("protocols", protocols, "what a node for testing has sent");
    }
  };
};

/// The gauge of the finding that a durable engine lacks its program. The node is then not ready.
inline constexpr const char* absent_program_gauge = "hanse_engine_program_absent";

/// The result of one of a node's health checks.
struct node_finding {
  std::string about = {};
  bool ok = false;
  std::string level = {}, subject = {}, says = {}, advice = {};
  std::optional<std::map<std::string, nlohmann::json>> gauges = {}; ///< a whole number stays one

  void fields(field_list& f) {
    f("about", about);
    f("ok", ok);
    f("level", level, "`ok`, `hint` or `fault`");
    f("subject", subject, "an engine, a topic or a peer");
    f("says", says);
    f("advice", advice);
    f("gauges", gauges, "numbers, by the name of their metric");
  }
};

using node_findings = std::vector<node_finding>;

struct doctor_request {
  static constexpr request_info info{"doctor", audience::scripts, "Examines the node, like `hanse node doctor`."};
  void fields(field_list&) {}

  struct reply {
    node_findings findings = {};

    void fields(field_list& f) { f("findings", findings); }
  };
};

struct findings_request {
  static constexpr request_info info{
      "findings", audience::scripts,
      "Like `doctor`, but the result can be [a few seconds old](monitoring.md#findings)."};
  std::uint32_t timeout_ms = 0;

  void fields(field_list& f) { f("timeout_ms", timeout_ms, "how long to wait for the health checks").range(0, 10'000); }

  using reply = doctor_request::reply;
};

/// How much a peer or an engine holds of one of the node's tables or queues, or of its disk.
struct listed_holding {
  identity holder = {};
  std::string name = {}, what = {};
  std::uint64_t amount = 0;
  std::optional<std::uint64_t> limit = {};
  std::optional<identity> engine = {};
  std::string engine_name = {};

  void fields(field_list& f) {
    f("holder", holder);
    f("name", name);
    f("what", what, "the name of a limit, or `kept_bytes`");
    f("amount", amount);
    f("limit", limit).or_null();
    f("engine", engine, "the engine that has the `kept_bytes`").or_null();
    f("engine_name", engine_name);
  }
};

struct holders_request {
  static constexpr request_info info{
      "holders", audience::scripts, "Shows how much of the node's capacity each peer uses, like `hanse node holders`."};
  std::optional<std::string> drop = {};

  void fields(field_list& f) {
    f("drop", drop,
      "a peer; the node [deletes the data that it stores for that peer](quotas.md#freeing-a-holders-capacity)");
  }

  struct reply {
    std::vector<listed_holding> holdings = {};
    std::uint64_t left_out = 0;
    std::map<std::string, std::uint64_t> reached = {};
    std::optional<identity> dropped = {};

    void fields(field_list& f) {
      f("holdings", holdings);
      f("left_out", left_out, "how many small holdings are missing from the list");
      f("reached", reached, "how often each limit was reached");
      f("dropped", dropped);
    }
  };
};

using health_requests = request_list<counters_request, doctor_request, findings_request, holders_request>;

} // namespace hanse::app
