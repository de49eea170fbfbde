// The side doors of a closed engine: named senders, passed handles, children, watches, pieces, descriptions and events.
// test/generated/access_control searches for further ones.
#include "actors/handles/subject.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/durable.hpp"
#include "hanse/protocols/routing/gate.hpp"

#include <caf/init_global_meta_objects.hpp>

using drawer_actor = caf::typed_actor<caf::result<std::string>(std::string)>;
HANSE_PROTOCOL(drawer_actor, "drawer/1.0")

CAF_BEGIN_TYPE_ID_BLOCK(desk, caf::id_block::shop::end)
CAF_ADD_TYPE_ID(desk, (drawer_actor))
CAF_ADD_ATOM(desk, desks, pay_atom)
CAF_ADD_ATOM(desk, desks, tell_atom)
CAF_ADD_ATOM(desk, desks, pass_atom)
CAF_ADD_ATOM(desk, desks, volley_atom)
CAF_ADD_ATOM(desk, desks, serve_atom)
CAF_ADD_ATOM(desk, desks, spray_atom)
CAF_ADD_ATOM(desk, desks, start_atom)
CAF_ADD_ATOM(desk, desks, drawer_atom)
CAF_ADD_ATOM(desk, desks, clone_atom)
CAF_ADD_ATOM(desk, desks, fetch_atom)
CAF_ADD_ATOM(desk, desks, fill_atom)
CAF_ADD_ATOM(desk, desks, follow_atom)
CAF_ADD_ATOM(desk, desks, close_atom)
CAF_ADD_ATOM(desk, desks, refill_atom)
CAF_END_TYPE_ID_BLOCK(desk)

using desk_actor = caf::typed_actor<
    caf::result<std::string>(std::string), caf::result<void>(desks::pay_atom),
    caf::result<void>(desks::tell_atom, std::vector<caf::actor>),
    caf::result<void>(desks::pass_atom, hanse::identity, caf::actor),
    caf::result<void>(desks::volley_atom, std::int32_t), caf::result<void>(desks::spray_atom, std::int32_t),
    caf::result<void>(desks::volley_atom, caf::actor, std::int32_t),
    caf::result<void>(desks::serve_atom, hanse::identity, std::int32_t),
    caf::result<void>(desks::start_atom, hanse::identity, hanse::identity, std::int32_t),
    caf::result<drawer_actor>(desks::drawer_atom), caf::result<hanse::identity>(desks::clone_atom, bool),
    caf::result<void>(desks::fetch_atom, hanse::identity), caf::result<std::string>(desks::fill_atom),
    caf::result<void>(desks::follow_atom), caf::result<void>(desks::close_atom, std::string),
    caf::result<void>(desks::fill_atom, drawer_actor), caf::result<void>(desks::refill_atom)>;
HANSE_PROTOCOL(desk_actor, "desk/1.0")

namespace handles_test {
namespace {

using namespace desks;

const bool are_desk_types_registered = (caf::init_global_meta_objects<caf::id_block::desk>(), true);

template <class Context>
struct desk {
  desk(desk_actor::pointer self, Context context, std::shared_ptr<journal> seen)
      : self(self), context(std::move(context)), seen(std::move(seen)) {}

  desk_actor other(const identity& id) const { return context.template remote<desk_actor>(id, {.reliable = false}); }

  desk_actor::behavior_type make_behavior() {
    return {
        [this](const std::string& text) { return seen->emplace_back(text); },
        [this](pay_atom) { seen->emplace_back("pay"); },
        [this](tell_atom, const std::vector<caf::actor>& to) {
          compat::send(self, caf::actor_cast<desk_actor>(to.at(0)), pay_atom_v);
        },
        [this](pass_atom, const identity& via, const caf::actor& to) {
          compat::send(self, other(via), tell_atom_v, std::vector{to});
        },
        [this](volley_atom, std::int32_t left) {
          seen->push_back(std::to_string(left));
          if (left > 0)
            compat::send(self, caf::actor_cast<desk_actor>(self->current_sender()), volley_atom_v, left - 1);
        },
        [this](volley_atom, const caf::actor& to, std::int32_t count) {
          while (count-- > 0) compat::send(self, caf::actor_cast<desk_actor>(to), volley_atom_v, std::int32_t{10});
        },
        [this](spray_atom, std::int32_t width) {
          seen->emplace_back();
          for (int i = 0; i < width; ++i)
            compat::send(self, caf::actor_cast<desk_actor>(self->current_sender()), spray_atom_v, width);
        },
        [this](serve_atom, const identity& to, std::int32_t count) {
          return self->delegate(other(to), volley_atom_v, count);
        },
        [this](start_atom, const identity& via, const identity& to, std::int32_t count) {
          compat::send(self, other(via), serve_atom_v, to, count);
        },
        [this](drawer_atom) -> drawer_actor {
          return self->spawn([]() -> drawer_actor::behavior_type { return {[](const std::string& x) { return x; }}; });
        },
        [this](clone_atom, bool is_open) {
          engine_options options;
          if (is_open) options.callers = caller_set::anybody();
          return context.template spawn_engine<desk_actor, desk<engine_context>>(options, seen).value().id;
        },
        [this](fetch_atom, const identity& from) {
          compat::request(self, other(from), caf::infinite, fill_atom_v)
              .then([this](const std::string& text) { seen->push_back(std::to_string(text.size())); },
                    [this](const caf::error& why) { seen->push_back(to_string(why)); });
        },
        [](fill_atom) { return std::string(2'000'000, 'x'); },
        [this](fill_atom, const drawer_actor& drawer) {
          last_drawer = drawer;
          compat::send(self, drawer, std::string{"filled"});
        },
        [this](refill_atom) { compat::send(self, last_drawer, std::string{"refilled"}); },
        [this](follow_atom) {
          context.domain(self, "lab").then([this](const async_domain& lab) {
            lab.topic<desk_actor>("news").subscribe(desk_actor{self});
          });
        },
        [this](close_atom, const std::string& why) { self->quit(caf::make_error(caf::sec::invalid_argument, why)); },
    };
  }

  desk_actor::pointer self;
  Context context;
  std::shared_ptr<journal> seen;
  drawer_actor last_drawer;
};

/// Has subscribed, and has got the topic's history, before its node hosts it.
struct early_desk : desk<engine_context> {
  early_desk(desk_actor::pointer self, engine_context context, std::shared_ptr<journal> seen,
             const std::function<void(const desk_actor&)>& subscribe)
      : desk(self, std::move(context), std::move(seen)) {
    subscribe(desk_actor{self});
  }
};

/// A server and a member in the domain "lab", and a stranger.
struct building {
  explicit building(std::vector<std::string> members = {"server", "member"}) {
    node_options options;
    options.sink = [log = warnings](log_level, std::string_view event, const log_fields&) { log->emplace_back(event); };
    const auto at_each_start = [this](node& n) {
      if (kept) REQUIRE(n.spawn_engine<desk_actor, desk<engine_context>>(*kept, seen));
    };
    w.start("server", at_each_start, options);
    for (const auto& name : std::span{members}.subspan(1)) w.start(name);
    w.start("stranger");
    lab = w.domain("lab", members);
  }

  /// Engines with rules write into `seen`, and the others into `seen_outside`.
  template <class Context = engine_context>
  identity spawn(const std::string& node, const engine_options& options = {}) {
    const bool has_rules = options.callers || !options.handler_callers.empty();
    const auto made = w[node].spawn_engine<desk_actor, desk<Context>>(options, has_rules ? seen : seen_outside);
    REQUIRE(made);
    w.run_for(2000);
    return made->id;
  }

  engine_options for_members() const { return {.callers = caller_set::members_of(lab)}; }
  static engine_options without(const std::string& handler) { return {.handler_callers = {{handler, caller_set{}}}}; }
  desk_actor at(const std::string& node, const identity& id) { return w[node].remote<desk_actor>(id); }
  topic_handle<desk_actor> news_at(const std::string& node) { return w[node].domain("lab")->topic<desk_actor>("news"); }
  caf::actor handle_at(const std::string& node, const identity& id) {
    return caf::actor_cast<caf::actor>(at(node, id));
  }

  template <class... Ts>
  void tell(const std::string& node, const identity& to, Ts... xs) {
    compat::anon_send(at(node, to), xs...);
    w.run_for(2000);
  }

  /// Sends a body that no handle would write.
  answer post(const std::string& node, const identity& to, message_kind kind, bytes body,
              std::string_view protocol = "desk/1.0") {
    auto p = note_to({}, to, parse_protocol_id(protocol).value(), shared_bytes{std::move(body)});
    p.message.kind = kind;
    auto outcome = w[node].send(std::move(p));
    w.run_for(2000);
    return outcome.get();
  }

  void send_in_the_name_of(const actor_address& sender, const std::string& node, const identity& to) {
    auto body = encode(call_header{.sender = sender});
    append(body, *encode_body(std::string{"open up"}));
    post(node, to, message_kind::tell, std::move(body));
  }

  bool lists(const std::string& node, const identity& id) {
    const auto all = w[node].engines().value();
    return std::ranges::count(all, id, &engine_info::id) > 0;
  }

  std::shared_ptr<journal> seen = std::make_shared<journal>(), seen_outside = std::make_shared<journal>(),
                           warnings = std::make_shared<journal>();
  std::optional<engine_options> kept;
  test::world w{hanse::test::seed()};
  identity lab;
};

} // namespace

TEST_CASE("gate: a result reaches a named sender only if the party that named it may call it") {
  building b;
  const auto vault = b.spawn("server", b.for_members());
  for (const std::string node : {"server", "member"}) {
    const auto echo = b.spawn(node);
    b.send_in_the_name_of({vault}, "stranger", echo);
    b.send_in_the_name_of({vault, {{std::byte{1}}}}, "stranger", echo);
  }
  CHECK(b.seen_outside->size() == 4);
  CHECK(b.seen->empty());
  b.send_in_the_name_of({vault}, "member", b.spawn("server"));
  CHECK_FALSE(b.seen->empty());
}

TEST_CASE("gate: a handle has the rights of all who have passed it on") {
  building b;
  SUBCASE("to a closed engine") {
    b.kept = b.for_members();
  }
  SUBCASE("to a closed handler") {
    b.kept = engine_options{.handler_callers = {{"pay", caller_set::members_of(b.lab)}}};
  }
  for (const auto& vault : {b.spawn("server", *b.kept), b.spawn<durable_context>("server", *b.kept)}) {
    const auto near = b.spawn("server"), far = b.spawn<durable_context>("member");
    for (const std::string node : {"stranger", "member"}) {
      b.seen->clear();
      b.tell(node, near, tell_atom_v, std::vector{b.handle_at(node, vault)});
      b.tell(node, far, tell_atom_v, std::vector{b.handle_at(node, vault)});
      b.tell(node, far, pass_atom_v, near, b.handle_at(node, vault));
      CHECK(b.seen->size() == (node == "member" ? 3 : 0));
    }
  }
}

TEST_CASE("gate: one message does not keep two engines answering each other") {
  building b;
  const auto echo = b.spawn("server");
  for (const auto& other : {echo, b.spawn("server"), b.spawn("member")}) {
    b.seen_outside->clear();
    b.send_in_the_name_of({other}, "stranger", echo);
    b.w.run_for(60'000);
    CHECK(b.seen_outside->size() == internal::hops_max + 2);
  }
}

TEST_CASE("gate: replies that multiply come to an end, too") {
  for (const std::int32_t width : {2, 3}) {
    building b;
    auto body = encode(call_header{.sender = actor_address{b.spawn("member")}});
    append(body, *encode_body(spray_atom_v, width));
    b.post("stranger", b.spawn("server"), message_kind::tell, std::move(body));
    CHECK_FALSE(b.w.run_until([&] { return b.seen_outside->size() > 50'000; }, 60'000));
    CHECK(std::ranges::count(*b.warnings, "message_refused") > 0);
  }
}

TEST_CASE("gate: each of many messages through one passed handle can begin an exchange") {
  building b;
  b.tell("stranger", b.spawn("server"), volley_atom_v, b.handle_at("stranger", b.spawn("member")), std::int32_t{300});
  CHECK(b.w.run_until([&] { return std::ranges::count(*b.seen_outside, "0") == 300; }));
}

TEST_CASE("gate: a conversation goes on after a delegation that its first speaker has asked for") {
  building b;
  const auto client = b.spawn("server"), broker = b.spawn("stranger"), worker = b.spawn("member");
  b.tell("server", client, start_atom_v, broker, worker, std::int32_t{2 * internal::hops_max});
  CHECK(b.w.run_until([&] { return b.seen_outside->back() == "0"; }));
}

TEST_CASE("gate: an engine's children are as closed as the engine, unless they say otherwise") {
  building b;
  auto options = b.for_members();
  options.handler_callers = b.without("pay").handler_callers;
  const auto parent = b.at("member", b.spawn("server", options));
  const auto closed = b.w.ask<identity>(parent, clone_atom_v, false),
             open = b.w.ask<identity>(parent, clone_atom_v, true);
  b.w.run_for(2000);
  CHECK(b.w.ask<std::string>(b.at("member", *closed), std::string{"x"}));
  CHECK(b.w.ask<void>(b.at("member", *closed), pay_atom_v).error() == errc::permission_denied);
  CHECK(b.w.ask<std::string>(b.at("stranger", *closed), std::string{"x"}).error() == errc::permission_denied);
  CHECK_FALSE(b.lists("stranger", *closed));
  CHECK(b.w.ask<std::string>(b.at("stranger", *open), std::string{"x"}));
}

TEST_CASE(
    "gate: an actor that is hosted for a caller without references is as closed as the handler that returned it") {
  building b;
  SUBCASE("by the engine's rule") {
    b.kept = b.for_members();
  }
  SUBCASE("by its own rule") {
    b.kept = engine_options{.handler_callers = {{"drawer", caller_set::members_of(b.lab)}}};
  }
  const auto body = internal::for_handler(encode_body(drawer_atom_v), caf::make_type_id_list<drawer_atom>(),
                                          handlers_of<desk_actor>());
  const auto answer = b.post("member", b.spawn("server", *b.kept), message_kind::ask, *body);
  REQUIRE_FALSE(answer.fault);
  const auto [drawer] = decode_body<identity>(answer.body.view()).value();
  const auto ask_from = [&b, id = drawer](const std::string& node) {
    return b.w.ask<std::string>(b.w[node].remote<drawer_actor>(id), std::string{"x"});
  };
  CHECK(ask_from("member"));
  CHECK(ask_from("stranger").error() == errc::permission_denied);
  CHECK_FALSE(b.lists("stranger", drawer));
}

TEST_CASE("gate: an engine that is spawned again keeps its rules, until the program opens it") {
  building b;
  const auto& key = b.w.key("vault");
  const auto spawn_again = [&](const std::optional<caller_set>& callers) {
    REQUIRE(b.w["server"].release(key.identity(), false));
    b.spawn("server", {.key = key, .callers = callers});
    return b.at("stranger", key.identity());
  };
  b.spawn("server", {.key = key, .callers = caller_set::members_of(b.lab), .handler_callers = {{"pay", {}}}});
  CHECK(b.w.ask<std::string>(spawn_again(std::nullopt), std::string{"x"}).error() == errc::permission_denied);
  CHECK(std::ranges::count(*b.warnings, "rules_kept") == 1);
  const auto child = b.w.ask<identity>(b.at("member", key.identity()), clone_atom_v, false);
  CHECK(b.w.ask<std::string>(b.at("stranger", *child), std::string{"x"}).error() == errc::permission_denied);
  const auto opened = spawn_again(caller_set::anybody());
  CHECK(b.w.ask<std::string>(opened, std::string{"x"}));
  CHECK(b.w.ask<void>(opened, pay_atom_v).error() == errc::permission_denied);
}

TEST_CASE("gate: a caller that the serving engine refuses hears that, and not that other members serve nothing") {
  building b;
  b.spawn("server", {.serves = {b.lab}, .handler_callers = {{"pay", {}}}});
  b.spawn("member");
  for (int i = 0; i < 4; ++i)
    CHECK(b.w.ask<void>(b.at("member", b.lab), pay_atom_v).error() == errc::permission_denied);
}

TEST_CASE("gate: a watcher learns that a closed engine has ended, but only a caller learns why") {
  building b;
  const auto vault = b.spawn("server", b.for_members());
  const auto watch_from = [&](const std::string& node) {
    const observer watcher{b.w.actors()};
    watcher.run([engine = b.at(node, vault)](auto* self) { self->monitor(engine); });
    b.w.run_for(3000);
    return watcher;
  };
  const auto member = watch_from("member"), stranger = watch_from("stranger");
  b.tell("member", vault, close_atom_v, std::string{"the secret"});
  const auto late_member = watch_from("member"), late_stranger = watch_from("stranger");
  for (const auto& watcher : {member, late_member}) CHECK(watcher.saw("the secret"));
  for (const auto& watcher : {stranger, late_stranger}) CHECK((watcher.saw("down") && !watcher.saw("the secret")));
  for (const auto& watcher : {member, late_member, stranger, late_stranger})
    caf::anon_send_exit(watcher.handle, caf::exit_reason::kill);
}

TEST_CASE("gate: a stranger whose request is delegated to a closed engine does not learn why the engine has ended") {
  building b;
  const auto vault = b.spawn("server", b.for_members());
  const auto clerk = b.at("stranger", b.spawn("member"));
  const observer member{b.w.actors()}, stranger{b.w.actors()};
  member.run([engine = b.at("member", vault)](auto* self) { self->monitor(engine); });
  REQUIRE(b.w.ask<std::string>(clerk, std::string{"x"}));
  b.w.run_for(3000);
  const auto ask_through_clerk = [clerk, vault, seen = stranger.seen](auto* self) {
    compat::request(self, clerk, caf::infinite, serve_atom_v, vault, std::int32_t{0})
        .then([] {}, [seen](const caf::error& why) { seen->push_back(to_string(to_hanse(why))); });
  };
  for (int ms = 0; ms < 200; ++ms) { // so that a request is on its way when the end becomes known
    if (ms == 100) compat::anon_send(b.at("member", vault), close_atom_v, std::string{"the secret"});
    stranger.run(ask_through_clerk);
    b.w.run_for(1);
  }
  b.w.run_for(3000);
  CHECK(member.saw("the secret"));
  CHECK(stranger.saw("engine_down"));
  CHECK_FALSE(stranger.saw("the secret"));
  for (const auto& each : {member, stranger}) caf::anon_send_exit(each.handle, caf::exit_reason::kill);
}

TEST_CASE("gate: a closed engine stores the pieces of a stranger only while it waits for the stranger's answer") {
  building b;
  const auto vault = b.spawn("server", b.for_members());
  auto piece = encode(call_header{.kind = call_kind::piece, .transfer = {{std::byte{1}}}});
  append(piece, *encode_body(0, caf::byte_buffer(10)));
  CHECK_FALSE(b.post("member", vault, message_kind::ask, piece, "hanse.actors/1.0").fault);
  CHECK(b.post("stranger", vault, message_kind::ask, piece, "hanse.actors/1.0").fault.value().code ==
        errc::permission_denied);
  b.tell("member", vault, fetch_atom_v, b.spawn("stranger"));
  b.w.run_for(5000);
  CHECK(*b.seen == journal{"2000000"});
}

TEST_CASE("gate: a description leaves out closed handlers, and a refusal names no protocol") {
  building b;
  constexpr std::string_view question = "\x92\xc4\x03h:?\x90";
  const auto answer = b.post("member", b.spawn("server", b.without("pay")), message_kind::ask, to_bytes(question));
  CHECK(as_text(answer.body.view()).find("volley") != std::string_view::npos);
  CHECK(as_text(answer.body.view()).find("pay") == std::string_view::npos);
  b.spawn("server", {.serves = {b.lab}, .callers = caller_set{}});
  const auto refusal = b.post("member", b.lab, message_kind::ask, *encode_body(1), "desk/2.0").fault.value();
  CHECK(refusal.detail.find("desk/1") == std::string::npos);
}

TEST_CASE("gate: an engine's rules hold for events, and its node reports those that they refuse") {
  for (const bool is_durable : {false, true})
    for (const bool subscribes_itself : {true, false})
      for (const bool closes_all : {false, true}) {
        INFO(is_durable, " ", subscribes_itself, " ", closes_all);
        building b;
        const auto rules = closes_all ? engine_options{.callers = caller_set{}} : b.without("pay");
        const auto vault = is_durable ? b.spawn<durable_context>("server", rules) : b.spawn("server", rules);
        if (subscribes_itself)
          b.tell("server", vault, follow_atom_v);
        else
          REQUIRE(b.news_at("server").subscribe(b.at("server", vault)));
        const auto news = b.news_at("member");
        b.w.run_for(3000);
        REQUIRE(news.publish(pay_atom_v));
        REQUIRE(news.publish(std::string{"news"}));
        b.w.run_for(5000);
        CHECK(*b.seen == (closes_all ? journal{} : journal{"news"}));
        CHECK(std::ranges::count(*b.warnings, "event_refused") >= 1);
        CHECK(std::ranges::count(*b.warnings, "message_set_aside") == 0);
        REQUIRE(b.news_at("server").publish(pay_atom_v));
        b.w.run_for(5000);
        CHECK(std::ranges::count(*b.seen, "pay") == 1);
      }
}

TEST_CASE("gate: the rules hold for events that arrive while the engine is being spawned") {
  building b;
  const auto news = b.news_at("member");
  REQUIRE(news.publish(pay_atom_v));
  REQUIRE(news.publish(std::string{"news"}));
  const std::function<void(const desk_actor&)> subscribe = [&b](const desk_actor& self) {
    REQUIRE(b.news_at("server").subscribe(self, {.history = 10}));
    b.w.run_for(2000);
  };
  REQUIRE(b.w["server"].spawn_engine<desk_actor, early_desk>(b.without("pay"), b.seen, subscribe));
  b.w.run_for(2000);
  CHECK(*b.seen == journal{"news"});
}

TEST_CASE("gate: the events of a banned node reach no subscriber, also through another member") {
  for (const bool is_kept : {false, true}) {
    INFO(is_kept);
    building b{{"server", "member", "loud"}};
    const auto topic_at = [&](const std::string& node) { return b.w[node].domain("lab")->topic<drawer_actor>("talk"); };
    if (is_kept) REQUIRE(topic_at("member").keep());
    const auto heard = std::make_shared<journal>(), passed_on = std::make_shared<journal>();
    const auto into = [](const std::shared_ptr<journal>& to) {
      return [to](const std::string& text) { return to->emplace_back(text); };
    };
    const auto note_gap = [heard](const topic_gap& gap) { heard->emplace_back(to_string(gap.reason)); };
    REQUIRE(topic_at("member").subscribe(into(passed_on)));
    REQUIRE(topic_at("server").subscribe(into(heard), {.on_lost = note_gap}));
    for (const std::uint8_t trust : {trust_banned, trust_default}) {
      REQUIRE(b.w["server"].set_trust(b.w["loud"].id(), trust));
      REQUIRE(topic_at("loud").publish(std::to_string(trust)));
      b.w.run_for(10'000);
    }
    CHECK(*heard == journal{"refused", "128"});
    CHECK(*passed_on == journal{"0", "128"});
  }
}

TEST_CASE("gate: a ban holds for the events of a durable subscriber, also after a restart") {
  building b{{"server", "member", "relay"}};
  REQUIRE(b.news_at("relay").keep());
  REQUIRE(b.w["server"].set_trust(b.w["member"].id(), trust_banned));
  b.w.run_for(2000);
  b.w.crash("server");
  b.w.restart("server");
  b.w.run_for(10'000);
  b.tell("server", b.spawn<durable_context>("server"), follow_atom_v);
  b.w.run_for(3000);
  for (const std::string node : {"member", "relay"}) {
    REQUIRE(b.news_at(node).publish(node));
    b.w.run_for(10'000);
  }
  CHECK(*b.seen_outside == journal{"relay"});
  CHECK(std::ranges::count(*b.warnings, "event_refused") == 1);
}

TEST_CASE("gate: a banned engine reaches no actor through a handle that it was given") {
  building b;
  const auto far = b.spawn("member");
  const auto drawer = b.w.actors().spawn([seen = b.seen]() -> drawer_actor::behavior_type {
    return {[seen](const std::string& text) -> caf::result<std::string> {
      seen->push_back(text);
      return caf::delegated<std::string>{}; // the desk would answer a result
    }};
  });
  b.tell("server", far, fill_atom_v, drawer_actor{drawer});
  for (const std::uint8_t trust : {trust_default, trust_banned}) {
    REQUIRE(b.w["server"].set_trust(far, trust));
    b.tell("member", far, refill_atom_v);
    CHECK(*b.seen == journal{"filled", "refilled"});
  }
  CHECK(std::ranges::count(*b.warnings, "message_refused") == 1);
}

TEST_CASE("gate: a stranger cannot make a member publish by passing a topic as a handle") {
  building b;
  const auto reader = b.spawn("server", b.for_members()), go_between = b.spawn("member");
  b.tell("server", reader, follow_atom_v);
  const auto news = b.w["member"].domain("lab")->topic<desk_actor>("news").id();
  b.w.run_for(3000);
  for (const std::string node : {"stranger", "member"}) {
    b.tell(node, go_between, fill_atom_v, b.w[node].remote<drawer_actor>(news));
    b.w.run_for(5000);
    CHECK(b.seen->size() == (node == "member" ? 1 : 0));
  }
}

TEST_CASE("gate: a member's calls wait while the restarted node loads its domains") {
  building b;
  b.kept = engine_options{.key = b.w.key("vault"), .callers = caller_set::members_of(b.lab)};
  const auto vault = b.w["member"].remote<desk_actor>(b.spawn("server", *b.kept), {.reliable = true});
  b.w.set_commit_time("server", 100, 400); // so that the start takes long enough for links to come up
  for (int i = 0; i < 5; ++i) {
    b.w.crash("server");
    b.w.run_for(100);
    const auto answer = b.w.call<std::string>(vault, std::string{"x"});
    b.w.restart("server");
    REQUIRE(b.w.run_until([&] { return answer->has_value(); }));
    CHECK((**answer || (*answer)->error() != errc::permission_denied));
  }
  CHECK_FALSE(b.seen->empty());
}

} // namespace handles_test
