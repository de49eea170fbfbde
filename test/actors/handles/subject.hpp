// An actor that does what real CAF programs do and writes down what it sees, and two nodes between which it is called.
#pragma once

#include "actors/handles/types.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/test/world.hpp"

#include <caf/binary_serializer.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>
#include <doctest/doctest.h>

using subject_actor = caf::typed_actor<
    // Each of these looks like another one in a body.
    caf::result<std::string>(shop::deposit), caf::result<std::string>(shop::withdrawal),
    caf::result<std::string>(door::open_atom), caf::result<std::string>(till::open_atom),
    caf::result<std::string>(std::string), caf::result<std::string>(caf::timespan),
    caf::result<std::string>(std::int64_t), caf::result<std::string>(std::int32_t),
    caf::result<std::string>(std::vector<std::int32_t>), caf::result<std::string>(std::vector<std::string>),

    caf::result<shop::echo_atom, caf::message>(shop::echo_atom, caf::message),
    caf::result<std::int32_t>(shop::fail_atom, caf::error), caf::result<std::int32_t>(shop::promise_atom),
    caf::result<void>(shop::fulfil_atom, std::int32_t), caf::result<std::int32_t>(shop::delegate_atom, std::int32_t),
    caf::result<std::int32_t>(shop::subscribe_atom), caf::result<void>(shop::notify_atom, std::int32_t),
    caf::result<bool>(shop::is_me_atom, caf::actor), caf::result<void>(shop::watch_me_atom),
    caf::result<void>(shop::link_me_atom), caf::result<caf::actor>(shop::child_atom),
    caf::result<caf::byte_buffer>(shop::large_atom, std::uint32_t), caf::result<void>(shop::quit_atom, caf::error)>;
HANSE_PROTOCOL(subject_actor, "subject/1.0")

namespace handles_test {

using namespace hanse;
using journal = std::vector<std::string>;

/// An actor makes a stream in CAF 0.19, and an observable does in CAF 1.x.
auto stream_of([[maybe_unused]] auto* self, auto items, caf::timespan delay, std::size_t batch_size) {
#ifdef HANSE_HAS_ANON_MAIL
  return std::move(items).to_stream("items", delay, batch_size);
#else
  return self->to_stream("items", delay, batch_size, std::move(items));
#endif
}

/// The types of a message, and what CAF's own serializer makes of its values.
inline std::string text_of(const caf::message& m) {
  caf::byte_buffer buffer;
#ifdef HANSE_HAS_ANON_MAIL
  caf::binary_serializer out{buffer};
#else
  caf::binary_serializer out{nullptr, buffer};
#endif
  if (!out.apply(m)) return to_string(m.types());
  return to_string(m).substr(0, 200) + ' ' + to_hex(blake2b_256(std::as_bytes(std::span{buffer})).bytes).substr(0, 16);
}

inline std::string text_of(const caf::error& e) {
  return text_of(caf::make_message(e));
}

struct subject {
  subject(subject_actor::pointer self, std::shared_ptr<journal> seen) : self(self), seen(std::move(seen)) {}

  template <class T>
  auto overload() {
    return [this](const T& x) { return seen->emplace_back(text_of(caf::make_message(x))); };
  }

  subject_actor::behavior_type make_behavior() {
    self->set_down_handler([this](const caf::down_msg& down) { seen->push_back("down " + text_of(down.reason)); });
    compat::on_termination(self, [seen = seen](const caf::error& why) { seen->push_back("ended " + text_of(why)); });
    return {
        overload<shop::deposit>(),
        overload<shop::withdrawal>(),
        overload<door::open_atom>(),
        overload<till::open_atom>(),
        overload<std::string>(),
        overload<caf::timespan>(),
        overload<std::int64_t>(),
        overload<std::int32_t>(),
        overload<std::vector<std::int32_t>>(),
        overload<std::vector<std::string>>(),
        [this](shop::echo_atom echo, const caf::message& m) -> caf::result<shop::echo_atom, caf::message> {
          seen->push_back(text_of(m));
          return {echo, m};
        },
        [](shop::fail_atom, const caf::error& why) -> caf::result<std::int32_t> { return why; },
        [this](shop::promise_atom) { return promises.emplace_back(self->make_response_promise<std::int32_t>()); },
        [this](shop::fulfil_atom, std::int32_t x) {
          for (auto& promise : std::exchange(promises, {})) promise.deliver(x++);
        },
        [this](shop::delegate_atom, std::int32_t x) {
          using doubler = caf::typed_actor<caf::result<std::int32_t>(std::int32_t)>;
          return self->delegate(
              self->spawn([]() -> doubler::behavior_type { return {[](std::int32_t y) { return 2 * y; }}; }), x);
        },
        [this](shop::subscribe_atom) {
          if (std::ranges::find(subscribers, self->current_sender()) == subscribers.end())
            subscribers.push_back(self->current_sender());
          return static_cast<std::int32_t>(subscribers.size());
        },
        [this](shop::notify_atom, std::int32_t x) {
          for (const auto& subscriber : subscribers) compat::send(self, caf::actor_cast<sink_actor>(subscriber), x);
        },
        [this](shop::is_me_atom, const caf::actor& who) {
          return who == caf::actor_cast<caf::actor>(self->current_sender());
        },
        [this](shop::watch_me_atom) { self->monitor(self->current_sender()); },
        [this](shop::link_me_atom) { self->link_to(self->current_sender()); },
        [this](shop::child_atom) {
          return caf::actor_cast<caf::actor>(self->spawn<subject_actor::stateful_impl<subject>>(seen));
        },
        [](shop::large_atom, std::uint32_t size) { return caf::byte_buffer(size, compat::byte_type{7}); },
        [this](shop::quit_atom, const caf::error& why) { self->quit(why); },
    };
  }

  subject_actor::pointer self;
  std::shared_ptr<journal> seen;
  std::vector<caf::typed_response_promise<std::int32_t>> promises;
  std::vector<caf::strong_actor_ptr> subscribers;
};

/// A dynamically typed actor that runs what the test gives it, and writes down all that it gets.
class observer {
public:
  explicit observer(caf::actor_system& system) {
    handle = system.spawn([seen = seen, ends = ends](caf::event_based_actor* self) -> caf::behavior {
      const auto note_end = [seen, ends](const char* what, const caf::error& why) {
        ends->insert(std::string{what} + " after " + std::to_string(seen->size()) + ' ' + text_of(why));
      };
      self->set_down_handler([note_end](const caf::down_msg& m) { note_end("down", m.reason); });
      self->set_exit_handler([note_end](const caf::exit_msg& m) { note_end("exit", m.reason); });
      self->set_error_handler([seen](const caf::error& why) {
        if (why != caf::sec::broken_promise) seen->push_back("error " + text_of(why));
      });
      self->set_default_handler([seen](caf::scheduled_actor*, caf::message& m) -> caf::skippable_result {
        seen->push_back(text_of(m));
        return caf::message{};
      });
      return {[](shop::local_only) {}};
    });
  }

  void run(std::function<void(caf::event_based_actor*)> work) const {
    auto* self = caf::actor_cast<caf::event_based_actor*>(handle);
    internal::run_in(caf::actor_cast<caf::strong_actor_ptr>(handle), [self, work = std::move(work)] { work(self); });
  }

  /// Whether a message or an end that it has seen contains `text`.
  bool saw(const std::string& text) const {
    const auto has_text = [&text](const std::string& line) { return line.find(text) != line.npos; };
    return std::ranges::any_of(*seen, has_text) || std::ranges::any_of(*ends, has_text);
  }

  std::shared_ptr<journal> seen = std::make_shared<journal>();
  std::shared_ptr<std::multiset<std::string>> ends = std::make_shared<std::multiset<std::string>>(); ///< in any order
  caf::actor handle;
};

struct two_sides {
  explicit two_sides(std::uint64_t seed = test::seed(), bool replaces_middleman = false) : w{seed} {
    node_options options;
    options.tuning = std::make_shared<node_tuning>(node_tuning{.replaces_middleman = replaces_middleman});
    options.sink = [log = warnings](log_level, std::string_view event, const log_fields&) { log->emplace_back(event); };
    w.start("near", {}, options);
    w.start("far", {}, options);
  }
  ~two_sides() {
    for (const auto& actor : spawned) caf::anon_send_exit(actor, caf::exit_reason::kill);
    w.run_for(100);
  }
  two_sides(const two_sides&) = delete;
  two_sides& operator=(const two_sides&) = delete;

  subject_actor spawn(const std::shared_ptr<journal>& into) {
    const auto actor = caf::actor_cast<subject_actor>(w.actors().spawn<subject_actor::stateful_impl<subject>>(into));
    spawned.push_back(caf::actor_cast<caf::actor_addr>(actor));
    return actor;
  }

  identity host(engine_options options = {}) {
    const auto hosted = w["far"].host(spawn(seen), std::move(options));
    REQUIRE(hosted);
    return hosted->id;
  }

  subject_actor remote(const remote_options& options = {}) { return w["near"].remote<subject_actor>(host(), options); }

  subject_actor child_of(const subject_actor& parent) {
    const auto child = w.ask<caf::actor>(parent, shop::child_atom_v);
    REQUIRE_MESSAGE(child, to_string(child.error()));
    return caf::actor_cast<subject_actor>(*child);
  }

  observer watcher() {
    observer made{w.actors()};
    spawned.push_back(made.handle.address());
    return made;
  }

  /// Breaks the connection, with all that is on its way. A new one works at once.
  void cut() {
    for (endpoint_id end = 1; w.network().open_streams() != 0 && end < 1000; ++end) w.network().reset(end, w.now_ms());
  }

  bool warned(const std::string& event) const { return std::ranges::find(*warnings, event) != warnings->end(); }

  std::shared_ptr<journal> seen = std::make_shared<journal>(), warnings = std::make_shared<journal>();
  test::world w;
  std::vector<caf::actor_addr> spawned;
};

/// Registers the types before the first test.
inline const bool are_types_registered = [] {
  hanse::init_global_meta_objects();
  register_shop_types();
  return true;
}();

} // namespace handles_test
