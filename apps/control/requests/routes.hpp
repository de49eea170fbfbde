// The requests about the ways that messages take.
#pragma once

#include "hanse/control/requests/request.hpp"
#include "hanse/control/requests/routing.hpp"

namespace hanse::app {

inline constexpr std::size_t traces_listed_max = 100;

struct ping_request {
  static constexpr request_info info{"ping", audience::scripts,
                                     "Measures the round trip to a node, or to an engine's node, like `hanse ping`."};
  std::string destination = {};
  std::uint64_t timeout_ms = 5000;

  void fields(field_list& f) {
    f("destination", destination).required();
    f("timeout_ms", timeout_ms).range(1, ttl_max_ms);
  }

  struct reply {
    identity destination = {}, node = {};
    std::string node_name = {};
    std::uint64_t rtt_us = 0;

    void fields(field_list& f) {
      f("destination", destination);
      f("node", node);
      f("node_name", node_name);
      f("rtt_us", rtt_us);
    }
  };
};

/// An engine, node or group that routing has considered for a message.
struct route_candidate {
  identity destination = {};
  std::optional<identity> node = {};
  std::string name = {}, way = {}, verdict = {}, reason = {};
  bool local = false, connected = false;
  std::uint8_t trust = 0;
  std::int64_t reputation = 0;
  std::uint64_t weight = 0, open_calls = 0;
  std::optional<std::uint64_t> rtt_us = {}, loss_ppm = {}, answer_us = {}, rank = {};

  void fields(field_list& f) {
    f("destination", destination);
    f("node", node).or_null();
    f("name", name, "of the node");
    f("local", local);
    f("connected", connected);
    f("way", way);
    f("trust", trust);
    f("reputation", reputation);
    f("weight", weight);
    f("open_calls", open_calls);
    f("rtt_us", rtt_us).or_null();
    f("loss_ppm", loss_ppm).or_null();
    f("answer_us", answer_us).or_null();
    f("rank", rank, "from 1; null if it is excluded").or_null();
    f("verdict", verdict, "`chosen`, `possible`, or an error code");
    f("reason", reason);
  }
};

struct why_request {
  static constexpr request_info info{"why", audience::scripts, "Explains where a message would go, like `hanse why`."};
  std::string destination = {}, protocol = {};
  std::uint32_t timeout_ms = 10'000;
  routing_preferences preferences = {};

  void fields(field_list& f) {
    f("destination", destination).required();
    f("protocol", protocol);
    f("timeout_ms", timeout_ms).range(1, ttl_max_ms);
    preferences.fields(f);
  }

  struct reply {
    identity destination = {};
    std::optional<identity> chosen = {};
    std::string kind = {}, protocol = {}, pattern = {}, reason = {};
    std::map<std::string, nlohmann::json> constraints = {};
    std::vector<route_candidate> candidates = {};

    void fields(field_list& f) {
      f("destination", destination);
      f("kind", kind);
      f("chosen", chosen, "a node").or_null();
      f("protocol", protocol);
      f("pattern", pattern);
      f("reason", reason);
      f("constraints", constraints, "the protocol and the preferences that differ from their defaults");
      f("candidates", candidates);
    }
  };
};

/// What has happened to a message at one node.
struct trace_step {
  std::uint64_t time_us = 0;
  identity node = {}, source = {}, destination = {};
  std::string node_name = {}, source_name = {}, destination_name = {};
  std::string event = {}, id = {}, kind = {}, protocol = {}, handler = {}, detail = {};
  std::optional<std::string> peer_name = {}, sender_span = {}, receiver_span = {}, parent_span = {};

  void fields(field_list& f) {
    f("time_us", time_us);
    f("node", node);
    f("node_name", node_name);
    f("event", event);
    f("id", id, "of the message");
    f("kind", kind);
    f("protocol", protocol);
    f("handler", handler);
    f("source", source);
    f("source_name", source_name);
    f("destination", destination);
    f("destination_name", destination_name);
    f("detail", detail);
    f("peer_name", peer_name, "of the node with which `detail` begins");
    f("sender_span", sender_span);
    f("receiver_span", receiver_span);
    f("parent_span", parent_span);
  }
};

struct trace_request {
  static constexpr request_info info{"trace", audience::hanse, "Returns the steps of a trace that this node saw."};
  std::string id = {};

  void fields(field_list& f) { f("id", id, "32 hexadecimal digits").required(); }

  struct reply {
    std::string trace = {};
    std::vector<trace_step> events = {};
    bool is_cut_off = false;

    void fields(field_list& f) {
      f("trace", trace);
      f("events", events, "in order of time");
      f("is_cut_off", is_cut_off, "the node has stopped following the trace");
    }
  };
};

/// A trace, and the first of its steps that a node remembers.
struct trace_start {
  trace_id trace = {};
  std::uint64_t time_us = 0;
  std::string event = {};
  identity source = {}, destination = {};

  void fields(field_list& f) {
    f("trace", trace);
    f("time_us", time_us);
    f("event", event);
    f("source", source);
    f("destination", destination);
  }
};

struct traces_request {
  static constexpr request_info info{"traces", audience::hanse, "Lists the newest 100 traces."};
  void fields(field_list&) {}

  struct reply {
    std::vector<trace_start> traces = {};

    void fields(field_list& f) { f("traces", traces, "newest first"); }
  };
};

struct spooled_file {
  std::string file = {};
  std::uint64_t size = 0;
  std::optional<identity> recipient = {};
  std::string name = {};
  bool here = false;
  std::optional<std::uint64_t> expires_ms = {};

  void fields(field_list& f) {
    f("file", file);
    f("bytes", size);
    f("recipient", recipient, "null if the file is no bundle").or_null();
    f("name", name, "of the recipient");
    f("here", here, "this node is the recipient");
    f("expires_ms", expires_ms).or_null();
  }
};

struct spool_list_request {
  static constexpr request_info info{"spool_list", audience::hanse, "Lists the bundles in the node's spool."};
  std::string after = {};
  std::uint32_t count = 256;

  void fields(field_list& f) {
    f("after", after, "a file");
    f("count", count).range(1, 1024);
  }

  struct reply {
    std::filesystem::path directory = {};
    std::uint64_t now_ms = 0;
    std::vector<spooled_file> files = {};

    void fields(field_list& f) {
      f("directory", directory);
      f("now_ms", now_ms);
      f("files", files);
    }
  };
};

using route_requests = request_list<ping_request, why_request, trace_request, traces_request, spool_list_request>;

} // namespace hanse::app
