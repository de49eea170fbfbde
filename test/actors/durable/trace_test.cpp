// A trace follows the work through plain and durable engines, and takes no other message along.
#include "actors/durable/orders.hpp"
#include "actors/durable/scripted.hpp"

#include "hanse/protocols/routing/internal/trace_context.hpp"

#pragma GCC diagnostic ignored "-Wdeprecated-declarations" // CAF 1.x has another way to delegate

namespace durable_test {
namespace {

const remote_options with_trace{.traced = true};

/// What the handler of a plain or a durable engine can use.
struct handler_parts {
  scripted_actor::pointer self;
  const engine_context& context;
};
using traced_script = std::function<caf::result<std::string>(handler_parts, const std::string&)>;

template <class Context>
struct following {
  following(scripted_actor::pointer self, Context context, traced_script run)
      : self(self), context(std::move(context)), run(std::move(run)) {}

  scripted_actor::behavior_type make_behavior() {
    return {[this](run_atom, const std::string& word) { return run({self, context}, word); },
            [this](const std::string& word) { run({self, context}, word); }};
  }

  scripted_actor::pointer self;
  Context context;
  traced_script run;
};

/// The node "client" calls the engine "front", which can call the engine "back".
struct chain {
  explicit chain(bool is_durable = false) : is_durable(is_durable) {
    w.observe([this](const test::sighting& s) {
      const auto& m = s.message;
      if (s.what == test::sighting::kind::received && m.destination == back && m.protocol.name == "scripted")
        arrived.push_back(m);
    });
    w.start("client");
    w.start("back", [this](node& n) {
      const traced_script echo = [this](handler_parts, const std::string& word) { return handled.emplace_back(word); };
      REQUIRE(n.spawn_engine<scripted_actor, following<engine_context>>({.key = w.key("engine back")}, echo));
    });
  }

  void start_front(const traced_script& run) {
    w.start("front", [this, run](node& n) { spawn(n, "front", run); });
  }

  void spawn(node& n, const std::string& name, const traced_script& run) {
    const engine_options options{.key = w.key("engine " + name)};
    if (is_durable)
      REQUIRE(n.spawn_engine<scripted_actor, following<durable_context>>(options, run));
    else
      REQUIRE(n.spawn_engine<scripted_actor, following<engine_context>>(options, run));
  }

  scripted_actor to_back(handler_parts e, const remote_options& options = {.reliable = false}) const {
    return e.context.remote<scripted_actor>(back, options);
  }

  test::reply<std::string> call(const std::string& word, const remote_options& options = {}) {
    return w.call<std::string>(w["client"].remote<scripted_actor>(id_of(w, "front"), options), run_atom_v, word);
  }

  trace_id newest_trace() { return w["client"].services().newest_traces(1).at(0).trace; }

  /// Returns the trace of the message with this word that has reached "back".
  trace_id trace_of(const std::string& word) {
    const auto has_word = [&](const envelope& m) { return mentions(std::string{as_text(m.body.view())}, word); };
    REQUIRE_MESSAGE(w.run_until([&] { return std::ranges::any_of(arrived, has_word); }), word);
    return std::ranges::find_if(arrived, has_word)->trace;
  }

  const bool is_durable;
  std::vector<envelope> arrived;
  std::vector<std::string> handled;
  world w{test::seed()};
  const identity back = id_of(w, "back");
};

std::vector<trace_event> steps_of(node& n, const trace_id& trace, std::string_view event, const identity& destination) {
  auto steps = n.services().trace_of(trace);
  std::erase_if(steps, [&](const trace_event& e) { return e.event != event || e.destination != destination; });
  return steps;
}

} // namespace

TEST_CASE("what a traced handler and its continuations send is in its trace, and what other handlers send is not") {
  for (const bool is_durable : {false, true})
    for (const bool is_reliable : {false, true}) {
      INFO("durable: ", is_durable, ", reliable: ", is_reliable);
      chain c{is_durable};
      c.start_front([&](handler_parts e, const std::string& word) -> caf::result<std::string> {
        auto promise = e.self->make_response_promise<std::string>();
        const auto back = c.to_back(e, {.reliable = is_reliable});
        compat::send(e.self, back, word + " tells");
        compat::request(e.self, back, caf::infinite, run_atom_v, word + " asks")
            .then([e, back, word, promise](const std::string&) mutable {
              compat::anon_send(back, word + " continues");
              compat::request(e.self, back, caf::infinite, run_atom_v, word + " asks again")
                  .await([e, back, word, promise](const std::string& last) mutable {
                    compat::send(e.self, back, word + " ends");
                    promise.deliver(last);
                  });
            });
        return promise;
      });
      const std::array answers{c.call("before"), c.call("traced", with_trace), c.call("after")};
      REQUIRE(
          c.w.run_until([&] { return std::ranges::all_of(answers, [](const auto& a) { return a->has_value(); }); }));
      const auto trace = c.newest_trace();
      for (const std::string step : {" tells", " asks", " continues", " asks again", " ends"}) {
        INFO(step);
        CHECK(c.trace_of("traced" + step) == trace);
        CHECK(!c.trace_of("before" + step));
        CHECK(!c.trace_of("after" + step));
      }
      const auto handled = steps_of(c.w["front"], trace, "deliver", id_of(c.w, "front")).at(0);
      const auto sent = steps_of(c.w["front"], trace, "post", c.back);
      CHECK(sent.size() >= 5);
      for (const auto& step : sent) CHECK(step.parent_span == handled.receiver_span);
    }
}

TEST_CASE("a trace follows a delegation, a message to another engine of the node, and the timeout of a request") {
  for (const bool is_durable : {false, true}) {
    INFO("durable: ", is_durable);
    chain c{is_durable};
    std::vector<caf::typed_response_promise<std::string>> kept;
    c.start_front([&](handler_parts e, const std::string& word) -> caf::result<std::string> {
      const auto neighbour = e.context.remote<scripted_actor>(id_of(c.w, "neighbour"), {.reliable = false});
      compat::request(e.self, neighbour, std::chrono::seconds{1}, run_atom_v, word)
          .then([](const std::string&) { FAIL("the neighbour never answers"); },
                [&c, e, word](const caf::error&) { compat::send(e.self, c.to_back(e), word + " timed out"); });
      return e.self->delegate(c.to_back(e), run_atom_v, word + " delegated");
    });
    c.spawn(c.w["front"], "neighbour", [&](handler_parts e, const std::string& word) -> caf::result<std::string> {
      compat::send(e.self, c.to_back(e), word + " passed on");
      return kept.emplace_back(e.self->make_response_promise<std::string>());
    });
    CHECK(run(c.w, "front", "traced", with_trace) == "traced delegated");
    CHECK(run(c.w, "front", "other") == "other delegated");
    for (const std::string step : {" delegated", " passed on", " timed out"}) {
      INFO(step);
      CHECK(c.trace_of("traced" + step) == c.newest_trace());
      CHECK(!c.trace_of("other" + step));
    }
  }
}

TEST_CASE("an untraced request stays untraced if a traced handler answers it, and so does a delayed message") {
  chain c;
  caf::typed_response_promise<std::string> waiting;
  c.start_front([&](handler_parts e, const std::string& word) -> caf::result<std::string> {
    if (word == "wait") return waiting = e.self->make_response_promise<std::string>();
    if (word == "later") compat::send(e.self, c.to_back(e), std::string{"from a timer"});
    if (word != "release") return word;
    waiting.deliver(word);
    compat::delayed_send_to_self(e.self, std::chrono::milliseconds{10}, std::string{"later"});
    return word;
  });
  c.spawn(c.w["front"], "neighbour", [&](handler_parts e, const std::string& word) {
    compat::request(e.self, e.context.remote<scripted_actor>(id_of(c.w, "front"), {.reliable = false}), caf::infinite,
                    run_atom_v, word)
        .then([&c, e](const std::string&) { compat::send(e.self, c.to_back(e), std::string{"from a continuation"}); });
    return word;
  });
  CHECK(run(c.w, "neighbour", "wait") == "wait");
  CHECK(run(c.w, "front", "release", with_trace) == "release");
  CHECK(!c.trace_of("from a continuation"));
  CHECK(!c.trace_of("from a timer"));
}

TEST_CASE("a trace ends after a thousand messages at one node, and the messages keep their order") {
  for (const bool is_reliable : {false, true}) {
    chain c;
    std::vector<std::string> words;
    while (words.size() < 3000) words.push_back(std::to_string(words.size()));
    c.start_front([&](handler_parts e, const std::string& word) {
      const auto back = c.to_back(e, {.reliable = is_reliable});
      for (const auto& next : words) compat::send(e.self, back, next);
      return word;
    });
    CHECK(run(c.w, "back", "hello") == "hello");
    c.handled.clear();
    CHECK(run(c.w, "front", "flood", with_trace) == "flood");
    REQUIRE(c.w.run_until([&] { return c.handled.size() >= words.size(); }));
    CHECK(c.handled == words);
    const auto trace = c.newest_trace();
    CHECK(steps_of(c.w["front"], trace, "post", c.back).size() == internal::followed_messages_max - 1); // and "flood"
    CHECK(c.w["front"].services().has_cut_off(trace));
    CHECK(!c.w["client"].services().has_cut_off(trace));
  }
}

TEST_CASE("a stored message is still in its trace after a restart of its sender") {
  chain c{true};
  c.start_front([&](handler_parts e, const std::string& word) {
    compat::send(e.self, c.to_back(e, reliably), word);
    return word;
  });
  c.w.crash("back");
  CHECK(run(c.w, "front", "stored", with_trace) == "stored");
  reboot(c.w, "front");
  c.w.restart("back");
  CHECK(c.trace_of("stored") == c.newest_trace());
}

namespace {

/// Takes an amount from a supply, and then asks again from the continuation.
struct two_steps {
  two_steps(shop::order_actor::pointer, const durable_context&, const identity& stock) : stock(stock) {}

  shop::order_actor::behavior_type make_behavior() {
    using namespace shop;
    const auto take = [this](object<order>& o, std::int64_t left) {
      o.ask<supply_actor>(stock, take_atom_v, o.key(), left).then(settle_atom_v, left - 1);
    };
    return object_behavior<order_actor>(
        [take](object<order>& o, place_atom, std::int64_t steps) {
          o->caller = o.answer_later<bool>();
          take(o, steps);
        },
        [take](object<order>& o, settle_atom, std::int64_t left, expected<bool> taken) {
          if (left > 0) return take(o, left);
          o->caller.send(taken && *taken);
        });
  }

  identity stock;
};

} // namespace

TEST_CASE("a trace follows a workflow through its continuations") {
  using namespace shop;
  world w{test::seed()};
  const auto orders_id = id_of(w, "orders"), stock_id = id_of(w, "stock");
  w.start("stock", [&](node& n) { REQUIRE(n.spawn_engine<supply_actor, supply>({.key = w.key("engine stock")})); });
  w.start("shop",
          [&](node& n) { REQUIRE(n.spawn_engine<order_actor, two_steps>({.key = w.key("engine orders")}, stock_id)); });
  w.start("client");
  auto &client = w["client"], &server = w["shop"];

  const auto other =
      w.call<bool>(client.remote<order_actor>(orders_id), place_atom_v, std::string{"b"}, std::int64_t{5});
  const auto traced_orders = client.remote<order_actor>(orders_id, {.traced = true});
  CHECK(w.ask<bool>(traced_orders, place_atom_v, std::string{"a"}, std::int64_t{3}).value());
  REQUIRE(w.run_until([&] { return other->has_value(); }));

  const auto trace = client.services().newest_traces(1).at(0).trace;
  std::vector<std::string> calls;
  for (const auto& step : server.services().trace_of(trace))
    if (step.event == "post" && step.kind == "request") calls.push_back(to_string(step.protocol));
  CHECK(calls == std::vector<std::string>(3, "supply/1.0"));
  const auto handled = steps_of(server, trace, "deliver", orders_id).at(0);
  for (const auto& step : steps_of(server, trace, "post", stock_id)) CHECK(step.parent_span == handled.receiver_span);
}

} // namespace durable_test
