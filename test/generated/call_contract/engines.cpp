// The workers and callers of contract_test.py in C++. engines.py has the same ones, and describes their messages.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/objects.hpp"
#include "hanse/actors/plugin.hpp"
#include "hanse/engine.hpp"

#include <caf/typed_response_promise.hpp>

#include <cstdlib>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace contract {

/// Batch in stories.py describes the fields.
struct batch {
  hanse::identity to;
  std::optional<hanse::identity> next;
  std::string code;
  std::int64_t first = 0, count = 0, at_ms = 0, every_ms = 0, timeout_ms = 0, work_ms = 0, hold_ms = 0, size = 0;
  std::uint64_t key = 0;
  bool reliable = false, one_way = false, renews = false, monitors = false;
};

template <class Inspector>
bool inspect(Inspector& f, batch& x) {
  return f.object(x).fields(f.field("to", x.to), f.field("code", x.code), f.field("next", x.next),
                            f.field("first", x.first), f.field("count", x.count), f.field("at_ms", x.at_ms),
                            f.field("every_ms", x.every_ms), f.field("timeout_ms", x.timeout_ms),
                            f.field("work_ms", x.work_ms), f.field("hold_ms", x.hold_ms), f.field("size", x.size),
                            f.field("key", x.key), f.field("reliable", x.reliable), f.field("one_way", x.one_way),
                            f.field("renews", x.renews), f.field("monitors", x.monitors));
}

} // namespace contract

CAF_BEGIN_TYPE_ID_BLOCK(contract_types, caf::first_custom_type_id + 3000)
CAF_ADD_ATOM(contract_types, contract, work_atom)
CAF_ADD_ATOM(contract_types, contract, play_atom)
CAF_ADD_ATOM(contract_types, contract, ask_atom)
CAF_ADD_ATOM(contract_types, contract, settle_atom)
CAF_ADD_TYPE_ID(contract_types, (contract::batch))
CAF_ADD_TYPE_ID(contract_types, (std::vector<contract::batch>))
CAF_END_TYPE_ID_BLOCK(contract_types)

namespace contract {

using worker_actor = caf::typed_actor<caf::result<void>(work_atom, std::int64_t, std::int64_t, std::int64_t,
                                                        std::string, std::string, std::string)>;
using caller_actor = caf::typed_actor<caf::result<void>(play_atom, std::vector<batch>)>;
using asker_actor = caf::typed_actor<caf::result<void>(ask_atom, std::string, std::string, std::string)>;

} // namespace contract

HANSE_PROTOCOL(contract::worker_actor, "worker/1.0")
HANSE_PROTOCOL(contract::caller_actor, "caller/1.0")
HANSE_PROTOCOL(contract::asker_actor, "asker/1.0")

namespace contract {

using std::chrono::milliseconds;

constexpr std::int64_t zero = 0;

void note(const hanse::engine_context& context, const char* what, std::int64_t call, const std::string& detail) {
  static std::ofstream journal{std::getenv("CONTRACT_JOURNAL"), std::ios::app};
  journal << context.now_ms() << ' ' << what << ' ' << call << ' ' << detail << std::endl;
}

void note_handler(const hanse::engine_context& context, const char* what, std::int64_t call) {
  note(context, what, call, to_string(context.self()) + ' ' + to_string(context.node()));
}

/// Returns no error for an empty code.
caf::error error_of(const std::string& code) {
  hanse::errc parsed{};
  return from_string({code.data(), code.size()}, parsed) ? hanse::to_caf(hanse::error{parsed, "as planned"})
                                                         : caf::error{};
}

worker_actor next_worker(const hanse::engine_context& context, const std::string& id) {
  return context.remote<worker_actor>(hanse::identity::parse(id).value(), {.reliable = true});
}

/// A handler in C++ takes no virtual time, so both workers ignore `work_ms`. The story slows them down with a fault.
struct plain_worker {
  static constexpr bool refuses_late_requests = true;

  plain_worker(worker_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {}

  worker_actor::behavior_type make_behavior() {
    return {[this](work_atom, std::int64_t call, std::int64_t, std::int64_t hold_ms, const std::string& code,
                   const std::string& next, const std::string&) -> caf::result<void> {
      note_handler(context, "began", call);
      auto promise = self->make_response_promise<void>();
      auto end = [this, call, promise](const caf::error& why) mutable {
        note_handler(context, "ended", call);
        why ? promise.deliver(why) : promise.deliver();
      };
      if (!next.empty())
        hanse::request_within(self, next_worker(context, next), milliseconds{60'000}, work_atom_v, -call, zero, zero,
                              std::string{}, std::string{}, std::string{})
            .then([end, code]() mutable { end(error_of(code)); }, end);
      else if (hold_ms > 0)
        self->run_delayed(milliseconds{hold_ms}, [end, code]() mutable { end(error_of(code)); });
      else
        end(error_of(code));
      return promise;
    }};
  }

  worker_actor::pointer self;
  hanse::engine_context context;
};

struct durable_worker {
  static constexpr bool refuses_late_requests = true;

  durable_worker(worker_actor::pointer self, hanse::durable_context context)
      : self(self), context(std::move(context)) {}

  worker_actor::behavior_type make_behavior() {
    return {[this](work_atom, std::int64_t call, std::int64_t, std::int64_t, const std::string& code,
                   const std::string& next, const std::string&) -> caf::result<void> {
      note_handler(context, "began", call);
      context.store().put("last", call);
      if (!next.empty())
        hanse::compat::send(self, next_worker(context, next), work_atom_v, -call, zero, zero, std::string{},
                            std::string{}, std::string{});
      note_handler(context, "ended", call);
      if (!code.empty()) return error_of(code);
      return {};
    }};
  }

  worker_actor::pointer self;
  hanse::durable_context context;
};

struct caller {
  caller(caller_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {}

  caller_actor::behavior_type make_behavior() {
    hanse::compat::ignore_stray_errors(self);
    return {[this](play_atom, const std::vector<batch>& batches) {
      for (const auto& b : batches)
        for (std::int64_t i = 0; i < b.count; ++i)
          self->run_delayed(milliseconds{b.at_ms + i * b.every_ms}, [this, b, i] { send(b, b.first + i); });
      if (!ends_when_done) return;
      const auto& last = batches.back();
      self->run_delayed(milliseconds{last.at_ms + last.count * last.every_ms}, [this] { self->quit(); });
    }};
  }

  void send(const batch& b, std::int64_t call) {
    auto& handle = handles[{b.to, b.reliable, b.key}];
    if (!handle || b.renews)
      handle = context.remote<worker_actor>(b.to, {.reliable = b.reliable, .idempotency_key = b.key});
    if (b.monitors) {
      self->set_down_handler([this, call](const caf::down_msg&) { note(context, "down", call, ""); });
      self->monitor(handle);
    }
    note(context, "sent", call, "");
    const std::string ballast(static_cast<std::size_t>(b.size), 'x');
    const auto job = b.key ? b.first : call; // repetitions have the same body
    const auto next = b.next ? to_string(*b.next) : std::string{};
    if (b.one_way)
      return hanse::compat::send(self, handle, work_atom_v, job, b.work_ms, b.hold_ms, b.code, next, ballast);
    hanse::request_within(self, handle, milliseconds{b.timeout_ms}, work_atom_v, job, b.work_ms, b.hold_ms, b.code,
                          next, ballast)
        .then([this, call] { note(context, "outcome", call, "answered"); },
              [this, call, handle](const caf::error& why) {
                note(context, "outcome", call,
                     std::string{to_string(hanse::outcome_of(handle, why))} + ' ' + to_string(hanse::to_hanse(why)));
              });
  }

  caller_actor::pointer self;
  hanse::engine_context context;
  std::map<std::tuple<hanse::identity, bool, std::uint64_t>, worker_actor> handles;
  bool ends_when_done = false;
};

struct mayfly : caller {
  mayfly(caller_actor::pointer self, hanse::engine_context context) : caller(self, std::move(context)) {
    ends_when_done = true;
  }
};

struct asker {
  asker(asker_actor::pointer, hanse::durable_context context) : context(std::move(context)) {}

  asker_actor::behavior_type make_behavior() {
    return hanse::object_behavior<asker_actor>(
        [](hanse::object<std::int64_t>& o, ask_atom, const std::string& to, const std::string& code) {
          const std::int64_t call = std::stoll(o.key());
          o.ask<worker_actor>(hanse::identity::parse(to).value(), work_atom_v, call, zero, zero, code, std::string{},
                              std::string{})
              .then(settle_atom_v);
        },
        [this](hanse::object<std::int64_t>& o, settle_atom, hanse::expected<hanse::unit> result) {
          note(context, "outcome", std::stoll(o.key()),
               std::string{to_string(o.outcome_of_question(0))} + ' ' + (result ? "" : to_string(result.error())));
          o.done();
        });
  }

  hanse::durable_context context;
};

} // namespace contract

HANSE_PLUGIN(caf::id_block::contract_types, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK((registry.add<contract::worker_actor, contract::plain_worker>("plain_worker")));
  HANSE_CHECK((registry.add<contract::worker_actor, contract::durable_worker>("durable_worker")));
  HANSE_CHECK((registry.add<contract::asker_actor, contract::asker>("asker")));
  HANSE_CHECK((registry.add<contract::caller_actor, contract::mayfly>("story_mayfly")));
  return registry.add<contract::caller_actor, contract::caller>("story_caller");
})
