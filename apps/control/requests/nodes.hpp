// The requests about a node, its peers, and the engines that it knows.
#pragma once

#include "hanse/control/requests/request.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::app {

struct status_request {
  static constexpr request_info info{"status", audience::programs, "Describes the node, like `hanse node status`."};
  void fields(field_list&) {}

  struct reply {
    std::string name = {};
    identity id = {};
    std::vector<std::string> addresses = {};
    std::string ticket = {}, version = {};
    std::uint32_t pid = 0;
    std::uint64_t uptime_ms = 0, engines = 0, peers = 0, links = 0;
    std::filesystem::path control_socket = {}, data_dir = {};

    void fields(field_list& f) {
      f("name", name);
      f("identity", id);
      f("addresses", addresses);
      f("ticket", ticket);
      f("version", version);
      f("pid", pid);
      f("uptime_ms", uptime_ms);
      f("engines", engines, "a count");
      f("peers", peers, "a count");
      f("links", links, "a count");
      f("control_socket", control_socket);
      f("data_dir", data_dir);
    }
  };
};

/// Another node, and the link to it.
struct listed_peer {
  identity id = {};
  std::string name = {};
  std::vector<std::string> addresses = {};
  std::optional<std::string> address = {}, transport = {}, trouble = {};
  bool connected = false, relayed = false, permanent = false, added = false, known = false;
  std::uint8_t trust = 0;
  std::int64_t reputation = 0;
  std::optional<std::uint64_t> rtt_us = {}, throughput = {}, measured_ms = {};
  std::optional<std::int64_t> clock_ahead_ms = {};
  std::optional<double> loss = {};
  std::uint64_t sent = 0, received = 0, messages_sent = 0, messages_received = 0, queued = 0, queued_bytes = 0;
  std::string kind = {};

  void fields(field_list& f) {
    f("identity", id);
    f("name", name);
    f("addresses", addresses);
    f("address", address, "the one that fits its link").or_null();
    f("transport", transport).or_null();
    f("trouble", trouble, "why the last attempt to connect failed").or_null();
    f("connected", connected);
    f("relayed", relayed);
    f("permanent", permanent, "the node keeps dialling it");
    f("kind", kind, "`stranger`, `established`, `added` or `own`");
    f("added", added);
    f("known", known, "a bare name may mean one of its engines");
    f("trust", trust);
    f("reputation", reputation);
    f("rtt_us", rtt_us).or_null();
    f("throughput", throughput, "bytes a second").or_null();
    f("loss", loss, "0 to 1").or_null();
    f("clock_ahead_ms", clock_ahead_ms).or_null();
    f("sent", sent, "bytes");
    f("received", received, "bytes");
    f("messages_sent", messages_sent);
    f("messages_received", messages_received);
    f("queued", queued, "messages");
    f("queued_bytes", queued_bytes);
    f("measured_ms", measured_ms, "when the link was counted").or_null();
  }
};

struct peers_request {
  static constexpr request_info info{"peers", audience::scripts,
                                     "Lists the nodes that the node knows, like `hanse peers`."};
  std::string after = {};

  void fields(field_list& f) { f("after", after); }

  struct reply {
    std::vector<listed_peer> peers = {};
    std::optional<std::string> continue_after = {};

    void fields(field_list& f) {
      f("peers", peers);
      f("continue_after", continue_after);
    }
  };
};

/// An engine of the node, or one whose advert the node has.
struct listed_engine {
  identity id = {};
  std::string name = {};
  std::optional<std::string> type = {};
  identity node = {};
  std::string node_name = {};
  std::vector<protocol_id> protocols = {};
  std::uint64_t version = 0;
  std::uint8_t standing = 0;
  bool local = false, present = false;
  std::string state = {};

  void fields(field_list& f) {
    f("identity", id);
    f("name", name);
    f("type", type, "null at another node").or_null();
    f("node", node);
    f("node_name", node_name);
    f("protocols", protocols);
    f("version", version, "of its advert");
    f("standing", standing, "of two engines with one name, the lower one wins");
    f("local", local);
    f("present", present, "its node is connected, or is a member that is online");
    f("state", state, "`running` or `advertised`");
  }
};

struct engines_request {
  static constexpr request_info info{"engines", audience::programs,
                                     "Lists the engines that the node knows, its own first, like `hanse engines`."};
  std::string after = {};
  std::optional<std::uint32_t> count = {};
  std::optional<std::string> called = {};

  void fields(field_list& f) {
    f("after", after);
    f("count", count, "the most engines on all pages").range(1, UINT32_MAX);
    f("called", called, "lists only the engine that this [name](engines.md#names) means");
  }

  struct reply {
    std::vector<listed_engine> engines = {};
    std::optional<std::string> continue_after = {};

    void fields(field_list& f) {
      f("engines", engines);
      f("continue_after", continue_after);
    }
  };
};

struct add_request {
  static constexpr request_info info{"add", audience::scripts, "Connects to another node, like `hanse add`."};
  std::string ticket = {};

  void fields(field_list& f) { f("ticket", ticket, "or the identity of a connected peer").required(); }

  struct reply {
    identity id = {};
    std::string name = {};
    std::vector<std::string> addresses = {};
    bool fresh = true;

    void fields(field_list& f) {
      f("identity", id);
      f("name", name);
      f("addresses", addresses);
      f("fresh", fresh, "true if that node was not added before");
    }
  };
};

struct forget_request {
  static constexpr request_info info{"forget", audience::scripts, "Undoes `add`, like `hanse forget`."};
  std::string who = {};

  void fields(field_list& f) {
    f("who", who, "a peer that was added, or the [name](engines.md#names) of an engine").required();
  }

  struct reply {
    identity id = {};
    std::string name = {};
    bool known = false;

    void fields(field_list& f) {
      f("identity", id);
      f("name", name);
      f("known", known, "true if the peer is still a member of a private domain of this node");
    }
  };
};

struct trust_request {
  static constexpr request_info info{"trust", audience::scripts,
                                     "Sets a [trust level](routing.md#trust), like `hanse trust`."};
  std::string who = {};
  std::uint8_t trust = 128;

  void fields(field_list& f) {
    f("who", who, "a node or an engine").required();
    f("trust", trust).range(0, 255);
  }

  struct reply {
    identity id = {};
    std::uint8_t trust = 0;

    void fields(field_list& f) {
      f("identity", id);
      f("trust", trust);
    }
  };
};

struct reload_request {
  static constexpr request_info info{"reload", audience::scripts,
                                     "Reads the configuration again, like `hanse node reload`."};
  void fields(field_list&) {}

  struct reply {
    std::vector<std::string> applied = {}, needs_restart = {};

    void fields(field_list& f) {
      f("applied", applied, "the keys whose changes are in effect");
      f("needs_restart", needs_restart, "empty, because such a change fails the request");
    }
  };
};

struct shutdown_request {
  static constexpr request_info info{"shutdown", audience::hanse, "Stops the node."};
  void fields(field_list&) {}

  struct reply {
    bool stopping = true;
    std::uint32_t process = 0;

    void fields(field_list& f) {
      f("stopping", stopping);
      f("process", process, "the id of the node's process");
    }
  };
};

struct drain_request {
  static constexpr request_info info{
      "drain", audience::hanse,
      "Stops the node when its engines have finished. If the node leaves the only copy of messages, events or files "
      "behind, the result comes as a progress line, and the error `truncated` names them."};
  std::uint32_t timeout_ms = 30'000;

  void fields(field_list& f) { f("timeout_ms", timeout_ms).range(1, 3'600'000); }

  struct reply {
    std::uint64_t unfinished = 0;
    std::uint32_t process = 0;

    void fields(field_list& f) {
      f("unfinished", unfinished, "the messages that were not handled in time");
      f("process", process, "the id of the node's process");
    }
  };
  using progress = reply;
};

struct remote_request {
  static constexpr request_info info{
      "remote", audience::hanse,
      "Passes a request to another node, which must list this one among its `operators`. The result is that node's."};
  std::string node = {};
  nlohmann::json request = nlohmann::json::object();
  std::uint32_t timeout_ms = 10'000;

  void fields(field_list& f) {
    f("node", node).required();
    f("request", request).required();
    f("timeout_ms", timeout_ms).range(1, ttl_max_ms);
  }

  using reply = empty_reply; ///< stands for the reply to `request`
};

using node_requests = request_list<status_request, peers_request, engines_request, add_request, forget_request,
                                   trust_request, reload_request, shutdown_request, drain_request, remote_request>;

} // namespace hanse::app
