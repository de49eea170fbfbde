// The requests that start, stop and delete engines, and show or repair what they have stored.
#pragma once

#include "hanse/control/requests/request.hpp"

namespace hanse::app {

struct named_engine {
  identity id = {};
  std::string name = {};

  void fields(field_list& f) {
    f("identity", id);
    f("name", name);
  }
};

/// An engine that a request has started, or has left for its program to start.
struct started_engine : named_engine {
  std::optional<std::string> type = {}, state = {};
  std::optional<identity> node = {};
  std::optional<bool> local = {};
  std::optional<std::uint32_t> generation = {};

  void fields(field_list& f) {
    named_engine::fields(f);
    f("type", type);
    f("state", state, "`stopped` if a program has to start it");
    f("node", node);
    f("local", local);
    f("generation", generation, "if it has [taken over](../guide/backups.md)");
  }
};

struct kept_engine : named_engine {
  std::string type = {}, state = {}, to = {};
  std::optional<std::uint32_t> generation = {};
  std::optional<std::string> reason = {}, admits = {};
  std::optional<bool> kept = {};

  void fields(field_list& f) {
    named_engine::fields(f);
    f("type", type);
    f("state", state);
    f("admits", admits, "its access rule, in words");
    f("to", to, "where it moves");
    f("generation", generation);
    f("reason", reason, "why it cannot run");
    f("kept", kept, "false if only its program knows how to start it");
  }
};

struct stored_engines_request {
  static constexpr request_info info{"stored_engines", audience::scripts, "Reports what `hanse engine list` shows."};
  void fields(field_list&) {}

  struct reply {
    std::vector<kept_engine> engines = {};

    void fields(field_list& f) { f("engines", engines); }
  };
};

struct engine_admits_request {
  static constexpr request_info info{"engine_admits", audience::scripts, "Reports what `hanse engine admits` shows."};
  std::string engine = {}, party = {};

  void fields(field_list& f) {
    f("engine", engine).required();
    f("party", party, "a node or an engine");
  }

  struct reply {
    std::string rule = {};
    std::optional<bool> admitted = {};
    std::optional<std::string> reason = {};

    void fields(field_list& f) {
      f("rule", rule, "in words");
      f("admitted", admitted, "whether `party` may call any handler");
      f("reason", reason);
    }
  };
};

struct engine_figures_request {
  static constexpr request_info info{"engine_figures", audience::scripts,
                                     "Reports the [figures](monitoring.md#the-figures-of-engines) of running engines."};
  std::string engine = {};

  void fields(field_list& f) { f("engine", engine, "by default, all that take calls"); }

  struct reply {
    struct handler {
      std::string name = {};
      std::uint64_t calls = 0, answered = 0, failed = 0, unhandled = 0, in_doubt = 0, latency_sum_us = 0;
      std::vector<std::uint64_t> latencies = {};

      void fields(field_list& f) {
        f("name", name);
        f("calls", calls);
        f("answered", answered);
        f("failed", failed);
        f("unhandled", unhandled);
        f("in_doubt", in_doubt);
        f("latency_sum_us", latency_sum_us);
        f("latencies", latencies, "the number of outcomes in each bucket");
      }
    };

    struct of_engine : named_engine {
      std::uint64_t mailbox = 0;
      std::optional<std::uint64_t> outbox = {}, workflows = {};
      std::vector<handler> handlers = {};

      void fields(field_list& f) {
        named_engine::fields(f);
        f("mailbox", mailbox);
        f("outbox", outbox, "of a durable engine");
        f("workflows", workflows, "of a durable engine");
        f("handlers", handlers);
      }
    };

    std::vector<of_engine> engines = {};
    std::vector<std::uint64_t> latency_bounds_us = {};

    void fields(field_list& f) {
      f("engines", engines);
      f("latency_bounds_us", latency_bounds_us, "the upper bounds of all buckets but the last");
    }
  };
};

struct spawn_engine_request {
  static constexpr request_info info{
      "spawn_engine", audience::hanse,
      "Starts an engine, with the settings of an entry of `engines` in the "
      "[configuration](configuration.md). An engine that runs with that name and the same settings goes on."
      " The engine keeps the rules that the request does not replace."};
  std::string name = {}, type = {};
  std::optional<nlohmann::json> parameters = {}, peers = {}, callers = {}, handler_callers = {};
  std::optional<std::uint64_t> store_quota_bytes = {};
  std::vector<std::string> serves = {};
  bool new_key = false;

  void fields(field_list& f) {
    f("name", name).required();
    f("type", type).required();
    f("parameters", parameters);
    f("peers", peers);
    f("callers", callers);
    f("handler_callers", handler_callers);
    f("store_quota_bytes", store_quota_bytes).range(1, INT64_MAX);
    f("serves", serves, "domains");
    f("new_key", new_key);
  }

  using reply = started_engine;
};

struct stop_engine_request {
  static constexpr request_info info{"stop_engine", audience::hanse, "Stops an engine, and keeps its key and data."};
  std::string engine = {};

  void fields(field_list& f) { f("engine", engine).required(); }

  using reply = named_engine;
};

struct resume_engine_request {
  static constexpr request_info info{"resume_engine", audience::hanse, "Starts an engine that was stopped."};
  std::string engine = {};
  bool force = false, take_over = false, end_waiting = false;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("force", force);
    f("take_over", take_over);
    f("end_waiting", end_waiting);
  }

  using reply = started_engine;
};

struct rekey_engine_request {
  static constexpr request_info info{"rekey_engine", audience::hanse, "Gives an engine a new key."};
  std::string engine = {};
  bool force = false;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("force", force);
  }

  struct reply : named_engine {
    std::optional<bool> may_share_keys = {};

    void fields(field_list& f) {
      named_engine::fields(f);
      f("may_share_keys", may_share_keys, "true if the engine has objects");
    }
  };
};

struct delete_engine_request {
  static constexpr request_info info{"delete_engine", audience::hanse, "Deletes an engine with its key and data."};
  std::string engine = {};
  bool force = false;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("force", force);
  }

  using reply = named_engine;
};

struct stored_key {
  std::string key = {};
  std::uint64_t size_bytes = 0;

  void fields(field_list& f) {
    f("key", key);
    f("bytes", size_bytes);
  }
};

struct engine_keys_request {
  static constexpr request_info info{"engine_keys", audience::hanse, "Lists the keys in an engine's store."};
  std::string engine = {}, prefix = {}, after = {};

  void fields(field_list& f) {
    f("engine", engine).required();
    f("prefix", prefix);
    f("after", after);
  }

  struct reply {
    std::vector<stored_key> keys = {};
    std::optional<std::string> continue_after = {};

    void fields(field_list& f) {
      f("keys", keys);
      f("continue_after", continue_after);
    }
  };
};

struct engine_get_request {
  static constexpr request_info info{"engine_get", audience::hanse, "Returns a value in an engine's store."};
  std::string engine = {}, key = {};

  void fields(field_list& f) {
    f("engine", engine).required();
    f("key", key);
  }

  struct reply {
    std::string key = {};
    nlohmann::json value = {};

    void fields(field_list& f) {
      f("key", key);
      f("value", value, "in [plain JSON](values.md#plain-json)");
    }
  };
};

struct page_of_objects {
  std::string engine = {}, prefix = {};
  std::optional<std::string> after = {};

  void fields(field_list& f) {
    f("engine", engine).required();
    f("prefix", prefix);
    f("after", after);
  }
};

struct engine_objects_request : page_of_objects {
  static constexpr request_info info{"engine_objects", audience::hanse, "Lists the keys of an engine's objects."};

  struct reply {
    std::vector<std::string> objects = {};
    std::optional<std::string> continue_after = {};

    void fields(field_list& f) {
      f("objects", objects);
      f("continue_after", continue_after);
    }
  };
};

struct listed_state {
  std::string key = {};
  nlohmann::json state = {};
  std::optional<bytes> digest = {};

  void fields(field_list& f) {
    f("key", key);
    f("state", state);
    f("digest", digest);
  }
};

struct engine_states_request : page_of_objects {
  static constexpr request_info info{"engine_states", audience::hanse, "Lists the states of an engine's objects."};
  bool digests = false;

  void fields(field_list& f) {
    page_of_objects::fields(f);
    f("digests", digests);
  }

  struct reply {
    std::vector<listed_state> states = {};
    std::optional<std::string> continue_after = {};

    void fields(field_list& f) {
      f("states", states);
      f("continue_after", continue_after);
    }
  };
};

struct given_state {
  std::string key = {};
  bytes msgpack = {};
  std::optional<bytes> digest = {};

  void fields(field_list& f) {
    f("key", key);
    f("msgpack", msgpack).required();
    f("digest", digest);
  }
};

struct engine_set_states_request {
  static constexpr request_info info{"engine_set_states", audience::hanse,
                                     "Replaces the states of objects, all or none."};
  std::string engine = {};
  std::vector<given_state> states = {};
  std::uint64_t import_number = 0, age_ms = 0;
  bool more = false, force = false;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("states", states);
    f("import", import_number, "from the answer to the part before").range(0, INT64_MAX);
    f("age_ms", age_ms, "since the states were written").range(0, INT64_MAX);
    f("more", more, "a further part follows");
    f("force", force);
  }

  struct reply {
    std::optional<std::uint64_t> import_number = {}, written = {};
    std::optional<std::filesystem::path> replaced = {};
    std::optional<std::string> misfit = {};

    void fields(field_list& f) {
      f("import", import_number, "with `more`");
      f("written", written);
      f("replaced", replaced, "the file with the earlier states");
      f("misfit", misfit, "a warning");
    }
  };
};

struct waiting_workflow {
  std::uint64_t number = 0, since_ms = 0, timeout_at_ms = 0;
  std::string key = {}, handler = {};
  std::vector<identity> waits_for = {}, unreached = {};

  void fields(field_list& f) {
    f("number", number);
    f("since_ms", since_ms);
    f("timeout_at_ms", timeout_at_ms);
    f("key", key);
    f("handler", handler);
    f("waits_for", waits_for);
    f("unreached", unreached);
  }
};

struct engine_waiting_request {
  static constexpr request_info info{"engine_waiting", audience::hanse,
                                     "Lists the workflows that wait for durable calls."};
  std::string engine = {};
  std::uint64_t after = 0;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("after", after).range(0, INT64_MAX);
  }

  struct reply {
    std::vector<waiting_workflow> conversations = {};
    std::optional<std::uint64_t> continue_after = {};

    void fields(field_list& f) {
      f("conversations", conversations);
      f("continue_after", continue_after);
    }
  };
};

/// A dead letter, a message that was set aside, one whose handler fails and so holds an object, or a record of events.
struct failed_message {
  std::uint64_t at_ms = 0;
  std::string reason = {};
  std::optional<identity> source = {}, receiver = {};
  std::optional<std::uint64_t> number = {}, retry_number = {};
  std::optional<std::string> protocol = {};
  std::optional<bool> in_doubt = {};
  std::optional<std::string> key = {};
  std::optional<std::uint64_t> tries = {}, next_try_ms = {}, size_bytes = {};
  std::optional<nlohmann::json> body = {};
  std::optional<std::uint64_t> events = {};

  void fields(field_list& f) {
    f("at_ms", at_ms);
    f("reason", reason);
    f("source", source);
    f("receiver", receiver);
    f("number", number, "missing if it was rejected");
    f("retry_number", retry_number, "of events that no handler has taken");
    f("protocol", protocol);
    f("in_doubt", in_doubt);
    f("key", key, "of the object that it holds");
    f("tries", tries);
    f("next_try_ms", next_try_ms);
    f("bytes", size_bytes);
    f("body", body, "up to 4 KiB");
    f("events", events, "how many events a record stands for");
  }
};

struct object_timer {
  std::string name = {}, handler = {};
  std::uint64_t due_ms = 0;

  void fields(field_list& f) {
    f("name", name);
    f("handler", handler);
    f("due_ms", due_ms);
  }
};

struct unanswered_message {
  identity sender = {};
  std::uint64_t since_ms = 0;

  void fields(field_list& f) {
    f("sender", sender);
    f("since_ms", since_ms);
  }
};

struct engine_object_request {
  static constexpr request_info info{
      "engine_object", audience::hanse,
      "Returns an object as it is before any change, and then may end its workflows or erase it."};
  std::string engine = {}, key = {};
  bool end_waiting = false, erase = false;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("key", key);
    f("end_waiting", end_waiting);
    f("erase", erase);
  }

  struct reply {
    std::string key = {};
    std::uint64_t since_ms = 0;
    nlohmann::json state = {};
    std::optional<nlohmann::json> named_state = {};
    std::vector<object_timer> timers = {};
    std::vector<waiting_workflow> conversations = {};
    std::vector<unanswered_message> promised = {}, postponed = {};
    std::optional<failed_message> failed = {};
    std::optional<std::uint64_t> ended = {};
    std::optional<bool> erased = {};

    void fields(field_list& f) {
      f("key", key);
      f("since_ms", since_ms);
      f("state", state);
      f("fields", named_state, "the state with the names of its fields");
      f("timers", timers);
      f("conversations", conversations);
      f("promised", promised);
      f("postponed", postponed);
      f("failed", failed);
      f("ended", ended);
      f("erased", erased);
    }
  };
};

struct engine_set_aside_request {
  static constexpr request_info info{"engine_set_aside", audience::hanse,
                                     "Lists an engine's dead letters and other failed messages."};
  std::string engine = {};
  std::uint64_t after = 0;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("after", after).range(0, INT64_MAX);
  }

  struct reply {
    std::vector<failed_message> messages = {};
    std::optional<std::uint64_t> continue_after = {};

    void fields(field_list& f) {
      f("messages", messages);
      f("continue_after", continue_after);
    }
  };
};

struct numbered_dead_letter {
  std::string engine = {};
  std::uint64_t number = 0;

  void fields(field_list& f) {
    f("engine", engine).required();
    f("number", number).range(0, INT64_MAX);
  }
};

struct engine_retry_request : numbered_dead_letter {
  static constexpr request_info info{"engine_retry", audience::hanse,
                                     "Tries a dead letter again, or the events of a record."};

  using reply = named_engine;
};

struct engine_drop_request : numbered_dead_letter {
  static constexpr request_info info{"engine_drop", audience::hanse, "Erases a dead letter."};

  using reply = named_engine;
};

struct key_on_its_way {
  std::string key = {};
  identity at = {}, to = {};
  bool has_two_objects = false;

  void fields(field_list& f) {
    f("key", key);
    f("at", at);
    f("to", to);
    f("has_two_objects", has_two_objects);
  }
};

struct resharding_report : named_engine {
  std::string stage = {};
  std::vector<identity> from = {}, to = {}, waits_for = {};
  std::vector<key_on_its_way> keys = {};
  std::uint64_t open_questions = 0;
  bool holds_messages = false;

  void fields(field_list& f) {
    named_engine::fields(f);
    f("stage", stage, "`none`, `waiting`, `moving` or `finished`");
    f("from", from);
    f("to", to);
    f("waits_for", waits_for);
    f("keys", keys);
    f("open_questions", open_questions);
    f("holds_messages", holds_messages);
  }
};

struct engine_spread_request {
  static constexpr request_info info{
      "engine_spread", audience::hanse,
      "Moves keys between engines. With `engine` alone, it reports how far they have moved."};
  std::string engine = {};
  std::vector<std::string> from = {}, to = {}, lost = {};

  void fields(field_list& f) {
    f("engine", engine);
    f("from", from);
    f("to", to);
    f("lost", lost);
  }

  struct reply {
    std::vector<resharding_report> engines = {};
    std::vector<identity> elsewhere = {};

    void fields(field_list& f) {
      f("engines", engines);
      f("elsewhere", elsewhere, "the engines that were not told");
    }
  };
};

using engine_requests =
    request_list<stored_engines_request, engine_figures_request, spawn_engine_request, stop_engine_request,
                 resume_engine_request, rekey_engine_request, delete_engine_request, engine_keys_request,
                 engine_get_request, engine_objects_request, engine_states_request, engine_set_states_request,
                 engine_waiting_request, engine_object_request, engine_set_aside_request, engine_retry_request,
                 engine_drop_request, engine_spread_request, engine_admits_request>;

} // namespace hanse::app
