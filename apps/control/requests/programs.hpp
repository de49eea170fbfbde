// The requests by which a program hosts and finds engines, and the calls and answers on the channel of a plain engine.
// docs/reference/clients.md explains them. turn_steps.hpp has the messages of a durable engine.
#pragma once

#include "hanse/control/requests/messages.hpp"
#include "hanse/control/requests/origins.hpp"

namespace hanse::app {

/// An error of a call, in either direction.
struct call_error {
  std::string code = {}, detail = {};
  std::optional<std::string> outcome = {};
  std::optional<bool> is_handled = {}; ///< only from a program

  void fields(field_list& f) {
    f("code", code).required();
    f("detail", detail);
    f("outcome", outcome, "`failed`, `unhandled` or `in_doubt`");
    f("is_handled", is_handled, "the handler has returned what the program cannot send");
  }
};

/// When the caller of a request stops waiting.
struct caller_deadline {
  std::optional<std::uint64_t> deadline_ms = {}, timeout_ms = {};

  void fields(field_list& f) {
    f("deadline_ms", deadline_ms, "in milliseconds since 1970 on the system's clock");
    f("timeout_ms", timeout_ms, "only if the engine may refuse the request for being late");
  }
};

/// Something that an engine reports to the node's log and metrics.
struct program_event {
  std::string name = {};
  std::map<std::string, std::string> values = {};

  void fields(field_list& f) {
    f("name", name);
    f("fields", values);
  }
};

/// The handlers that an engine lets one party call back.
struct program_grant {
  identity party = {};
  std::vector<std::string> handlers = {};

  void fields(field_list& f) {
    f("party", party, "an engine or a node").required();
    f("handlers", handlers, "none ends the grant");
  }
};

// --- from the program ---

/// Sends a call to all members of a group. The results are each member of the quorum, followed by a list of its
/// results.
struct quorum_of_program {
  bytes group = {};
  bool equal = false, judges = false, certified = false;

  void fields(field_list& f) {
    f("group", group, "in MessagePack, as a [signed value](signed.md) has its signer").required();
    f("equal", equal, "only equal answers count together");
    f("judges", judges, "an answer counts only after the program's verdict");
    f("certified", certified, "the only result is the certificate of an answer");
  }
};

struct verdict_of_program {
  std::uint64_t id = 0;
  identity from = {};
  bool accepts = false;

  void fields(field_list& f) {
    f("id", id).required();
    f("from", from).required();
    f("accepts", accepts);
  }
};

/// Asks for a value with the signature of the program's engine. The only result is the signed value.
struct statement_of_program {
  std::string type = {}, context = {};

  void fields(field_list& f) {
    f("type", type);
    f("context", context);
  }
};

struct call_of_program {
  std::uint64_t id = 0;
  std::string to = {}, protocol = {}; ///< texts, so that a wrong one fails only its call
  given_body arguments = {};
  double timeout_ms = ttl_default_ms;
  bool reliable = false, hedged = false;
  std::optional<nlohmann::json> idempotency_key = {}; ///< any value, for the same reason
  std::optional<std::string> traceparent = {};
  std::optional<quorum_of_program> quorum = {};
  std::optional<statement_of_program> sign = {};

  void fields(field_list& f) {
    f("id", id, "0 for a one-way message");
    f("to", to);
    f("protocol", protocol);
    arguments.fields(f);
    f("timeout_ms", timeout_ms);
    f("reliable", reliable);
    f("hedged", hedged);
    f("idempotency_key", idempotency_key);
    f("traceparent", traceparent);
    f("quorum", quorum,
      "asks [a quorum](committees.md#quorums) of the group `to`; the results are each member and a list of its "
      "results");
    f("sign", sign, "the node signs the only argument with the engine's key, and sends nothing");
  }
};

struct answer_of_program {
  std::uint64_t id = 0;
  given_body results = {};
  std::optional<call_error> error = {};

  void fields(field_list& f) {
    f("id", id).required();
    results.fields(f);
    f("error", error, "in place of the results");
  }
};

/// What the program of a plain engine writes to its channel.
struct line_of_program {
  std::vector<call_of_program> calls = {};
  std::vector<answer_of_program> answers = {};
  std::vector<program_event> events = {};
  std::vector<program_grant> grants = {};
  std::vector<verdict_of_program> verdicts = {};
  std::optional<std::uint64_t> begun = {}, started = {};

  void fields(field_list& f) {
    f("calls", calls);
    f("answers", answers);
    f("events", events);
    f("grants", grants, "for [callbacks](access-control.md#callbacks)");
    f("verdicts", verdicts, "on the answers that have `needs_verdict`");
    f("begun", begun, "how many calls without an `id` the program has begun so far");
    f("started", started, "the `id` of a call with `mark` that the program has begun");
  }
};

// --- to the program ---

struct call_for_program {
  std::optional<std::uint64_t> id = {};
  std::string from = {}, protocol = {}; ///< texts, which the node reuses from call to call
  given_body arguments = {};
  caller_deadline deadline = {};
  std::optional<std::string> traceparent = {};
  std::optional<bool> mark = {}, by_operator = {};
  std::optional<sender_origin> origin = {};

  void fields(field_list& f) {
    f("id", id, "only if the call needs an answer");
    f("from", from);
    f("protocol", protocol);
    arguments.fields(f);
    deadline.fields(f);
    f("traceparent", traceparent);
    f("mark", mark, "the program may report `started` for this call");
    f("by_operator", by_operator, "the node itself calls");
    f("origin", origin, "missing if it is that of the call before");
  }
};

struct answer_for_program {
  std::optional<std::uint64_t> id = {};
  std::optional<identity> from = {};
  given_body results = {};
  std::optional<call_error> error = {};
  std::optional<bool> needs_verdict = {};

  void fields(field_list& f) {
    f("id", id, "missing if a one-way message is refused");
    f("from", from, "the member that has answered for a domain or a quorum");
    f("needs_verdict", needs_verdict, "it is one member's answer for a quorum, and the call stays open");
    results.fields(f);
    f("error", error, "in place of the results");
  }
};

/// The calls and answers that the node writes to the channel of a plain engine.
struct line_for_program {
  std::optional<std::vector<call_for_program>> calls = {};
  std::optional<std::vector<answer_for_program>> answers = {};

  void fields(field_list& f) {
    f("calls", calls);
    f("answers", answers);
  }
};

/// Tells a program that other nodes can reach its engine. A durable engine gets only the first two members.
struct engine_announcement {
  identity engine = {};
  std::optional<std::string> address = {};
  std::optional<std::vector<std::string>> handler_rules = {};
  std::optional<bool> takes_begun = {}, takes_idempotency_keys = {}, takes_traces = {};
  std::optional<std::uint64_t> calls_max = {};

  void fields(field_list& f) {
    f("identity", engine);
    f("address", address, "if the node accepts connections");
    f("handler_rules", handler_rules, "the handlers that have a rule");
    f("takes_begun", takes_begun);
    f("takes_idempotency_keys", takes_idempotency_keys);
    f("takes_traces", takes_traces);
    f("calls_max", calls_max, "the limit on the program's unanswered calls");
  }
};

// --- the requests ---

struct host_engine_request {
  static constexpr request_info info{
      "host_engine", audience::programs,
      "Creates [an engine that the program implements](clients.md#being-an-engine). The request lasts as long as the "
      "engine, and always ends with an error that says why."};
  std::vector<std::string> protocols = {}, serves = {}, handlers = {};
  std::string name = {};
  std::optional<std::string> secret = {};
  bytes seed = {};
  std::optional<nlohmann::json> callers = {}, handler_callers = {}; ///< in the grammar of a configuration
  bool msgpack = false, durable = false, take_over = false, is_temporary = false;
  std::optional<std::uint64_t> store_quota_bytes = {};

  void fields(field_list& f) {
    f("protocols", protocols);
    f("name", name, "an engine with a name keeps its identity");
    f("secret", secret, "keeps other programs from taking the name");
    f("seed", seed, "32 secret bytes that decide the identity of an engine without a name");
    f("temporary", is_temporary, "the program's next run will have another `seed`");
    f("take_over", take_over, "[replaces the program](clients.md#taking-an-engine-over) that runs this engine");
    f("handlers", handlers, "the names under which calls count in the engine's figures");
    f("serves", serves, "domains, by name or identity");
    f("callers", callers, "[who may call](../guide/access-control.md) the engine");
    f("handler_callers", handler_callers, "the same for single handlers");
    f("msgpack", msgpack, "the program gets bodies in MessagePack, and not in plain JSON");
    f("durable", durable, "see [being a durable engine](clients.md#being-a-durable-engine)");
    f("store_quota_bytes", store_quota_bytes, "for a durable engine").range(1, INT64_MAX);
  }

  using progress = engine_announcement;
  using reply = empty_reply;
};

struct dial_engine_request {
  static constexpr request_info info{
      "dial_engine", audience::programs,
      "Connects to the node of [an engine's address](clients.md#calling-an-engine-by-its-address)."};
  std::string address = {};

  void fields(field_list& f) { f("address", address).required(); }

  struct reply {
    identity engine = {};

    void fields(field_list& f) { f("identity", engine, "of the engine"); }
  };
};

struct declared_engines_request {
  static constexpr request_info info{
      "declared_engines", audience::programs,
      "Lists the engines of the node's [stack](committees.md#stacks) and configuration."};

  void fields(field_list&) {}

  struct engine {
    std::string name = {}, protocol = {};
    identity id = {};
    std::vector<identity> peers = {};

    void fields(field_list& f) {
      f("name", name);
      f("protocol", protocol);
      f("identity", id);
      f("peers", peers);
    }
  };
  struct reply {
    std::vector<engine> engines = {};

    void fields(field_list& f) { f("engines", engines); }
  };
};

using program_requests = request_list<host_engine_request, dial_engine_request, declared_engines_request>;

} // namespace hanse::app
