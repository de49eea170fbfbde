// The request that sends one message, and the two forms in which requests give a body.
#pragma once

#include "hanse/control/requests/request.hpp"
#include "hanse/control/requests/routing.hpp"

namespace hanse::app {

/// A list of arguments or results. A struct takes it in by calling `given.fields(f)`. Exactly one member is set.
struct given_body {
  std::optional<nlohmann::json> body = {};
  std::optional<bytes> msgpack = {};

  void fields(field_list& f) {
    f("body", body, "a list of values in [plain JSON](values.md#plain-json)");
    f("msgpack", msgpack, "in place of `body`: that list in canonical MessagePack");
  }
};

struct send_request {
  static constexpr request_info info{"send", audience::scripts,
                                     "Sends a message. With `reliable`, the node waits for the confirmation. With "
                                     "`expect_reply`, it waits for the answer."};
  std::string destination = {};
  protocol_id protocol = {};
  given_body arguments = {};
  std::string from = {}, caller = {};
  bool reliable = false, hedged = false, expect_reply = false, exact_reply = false, report_failure = false;
  bool follow_trace = true;
  std::optional<std::uint64_t> idempotency_key = {};
  std::uint32_t timeout_ms = 10'000;
  routing_preferences preferences = {};

  void fields(field_list& f) {
    f("destination", destination).required();
    f("protocol", protocol).required();
    arguments.fields(f);
    f("from", from, "an engine of this node that is the sender; by default, the node itself");
    f("reliable", reliable);
    f("hedged", hedged,
      "[asks a second member](../guide/routing.md#hedging-calls-that-are-safe-to-repeat) if the first one is late");
    f("expect_reply", expect_reply);
    f("exact_reply", exact_reply, "adds the answer in MessagePack to the result");
    f("report_failure", report_failure, "sends a progress line before an error");
    f("follow_trace", follow_trace,
      "see [which messages belong to a trace](monitoring.md#which-messages-belong-to-a-trace)");
    f("idempotency_key", idempotency_key, "see [idempotency keys](engines.md#idempotency-keys)").range(1, INT64_MAX);
    f("caller", caller, "the name of the script to which the idempotency key belongs");
    f("timeout_ms", timeout_ms).range(1, 3'600'000);
    preferences.fields(f);
  }

  struct progress {
    std::string outcome = {};
    trace_id trace = {};

    void fields(field_list& f) {
      f("outcome", outcome, "`failed`, `unhandled` or `in_doubt`");
      f("trace", trace);
    }
  };

  struct reply {
    std::string id = {};
    trace_id trace = {};
    identity destination = {};
    std::uint64_t elapsed_us = 0;
    std::optional<bool> acknowledged = {};
    std::optional<nlohmann::json> plain = {};
    std::optional<bytes> msgpack = {}, exact_reply = {};

    void fields(field_list& f) {
      f("id", id, "of the message");
      f("trace", trace);
      f("destination", destination);
      f("elapsed_us", elapsed_us);
      f("acknowledged", acknowledged, "only for a reliable message");
      f("reply", plain, "the results, if the request has `body`");
      f("msgpack", msgpack, "the results, if the request has `msgpack`");
      f("exact_reply", exact_reply);
    }
  };
};

/// Returns the results in a reply as people write them (text/json/body_text.hpp), or null if it has none.
nlohmann::json spelt_results(const send_request::reply& sent);

using message_requests = request_list<send_request>;

} // namespace hanse::app
