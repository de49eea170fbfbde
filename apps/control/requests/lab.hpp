// The requests with which a test cluster disturbs its nodes, and directs their agents.
#pragma once

#include "hanse/control/requests/request.hpp"
#include "hanse/protocols/wire/codec.hpp"

namespace hanse::app {

/// A rule by which a node loses, repeats or delays the messages that it sends.
struct message_fault_rule {
  static constexpr std::uint64_t time_max_ms = 24 * 3600 * 1000;
  std::string action = "loss";
  std::uint64_t number = 0, permille = 1000, length_ms = 1000, late_ms = 0;
  bool held = false;
  std::string protocol = {}, handler = {};

  void fields(field_list& f) {
    f("do", action, "for `messages`").one_of({"loss", "duplicate", "replay", "reorder"});
    f("rule", number, "for `messages`; a request with the same number renews the rule").range(0, 65'535);
    f("permille", permille).range(0, 1000);
    f("length_ms", length_ms).range(0, time_max_ms);
    f("late_ms", late_ms).range(0, time_max_ms);
    f("held", held);
    f("protocol", protocol, "restricts the rule");
    f("handler", handler, "restricts the rule");
  }
};

struct inject_request {
  static constexpr request_info info{
      "inject", audience::hanse,
      "Makes the node send forgeries, or disturbs its `messages`, its links (`partition`) or its `disk`. It needs "
      "`\"testing\": true` in the node's configuration."};
  std::string kind = {}, target = {}, claim = {};
  std::uint32_t count = 1;
  message_fault_rule rule = {};
  std::vector<std::string> targets = {};
  std::uint64_t version = 0;
  std::optional<std::uint64_t> commit_ms = {};
  std::optional<bool> fails = {};

  void fields(field_list& f) {
    f("kind", kind)
        .required()
        .one_of({"broken_signature", "replay", "impostor", "unauthorised_event", "messages", "partition", "disk"});
    f("target", target, "the engine or topic that gets forgeries, or the only node whose `messages` are disturbed");
    f("claim", claim, "the engine that an `impostor` pretends to be");
    f("count", count, "of forgeries").range(1, 100'000);
    rule.fields(f);
    f("targets", targets, "for `partition`; the node drops its engines' unreliable messages to these nodes");
    f("version", version, "for `partition`; the node ignores a lower one than before").range(0, wire_number_max);
    f("commit_ms", commit_ms, "for `disk`; is added to each commit").range(0, 60'000);
    f("fails", fails, "for `disk`; the next commit fails, and the node ends");
  }

  struct reply {
    std::optional<std::uint64_t> sent = {}, hits = {};
    std::optional<bool> waiting = {}, has_failed = {};

    void fields(field_list& f) {
      f("sent", sent, "forgeries");
      f("hits", hits, "the `messages` that the rule has hit");
      f("waiting", waiting, "late `messages` remain; each request sends those that are due");
      f("has_failed", has_failed, "for `disk`");
    }
  };
};

/// One direction of a link, with the keys of a scenario's `links`.
struct shaped_way {
  std::vector<double> latency_ms = {0, 0};
  std::uint32_t loss_permille = 0, spike_permille = 0;
  std::uint64_t bytes_per_second = 0, spike_ms = 0;
  bool blocked = false;

  void fields(field_list& f) {
    f("latency_ms", latency_ms, "the least and the most");
    f("loss_permille", loss_permille).range(0, 1000);
    f("bytes_per_second", bytes_per_second).range(0, std::uint64_t{1} << 40);
    f("spike_permille", spike_permille).range(0, 1000);
    f("spike_ms", spike_ms).range(0, 60'000);
    f("blocked", blocked);
  }

  friend bool operator==(const shaped_way&, const shaped_way&) = default;
};

/// The links to all peers that have the same two ways.
struct shaped_links {
  std::vector<identity> peers = {};
  shaped_way in = {}, out = {};

  void fields(field_list& f) {
    f("peers", peers);
    f("in", in);
    f("out", out);
  }
};

struct agent_request {
  static constexpr request_info info{"agent", audience::hanse,
                                     "Directs a node that runs with `--agent`. A request with `links` only sets them."};
  std::uint64_t elapsed_ms = 0;
  bool settle = false;
  std::optional<std::vector<shaped_links>> links = {};
  std::uint64_t version = 0;

  void fields(field_list& f) {
    f("elapsed_ms", elapsed_ms, "the time of the schedule, which the first request starts").range(0, wire_number_max);
    f("settle", settle, "ends the schedule");
    f("links", links, "replaces all paths");
    f("version", version, "of `links`; the node ignores a lower one than before").range(0, wire_number_max);
  }

  struct reply {
    bool misbehaves = false, restart = false;
    std::uint64_t open = 0;

    void fields(field_list& f) {
      f("misbehaves", misbehaves, "the schedule has misdeeds for this node");
      f("restart", restart, "the node wants to start again from an earlier state");
      f("open", open, "the messages that have no outcome");
    }
  };
};

using lab_requests = request_list<inject_request, agent_request>;

} // namespace hanse::app
