// The engine type "diary", which stores a row of every kind. write_data.sh runs it in a release, and open_data.sh in
// today's program. It is a program of release 0.3, so it stays as it is.
#include <hanse/actors/plugin.hpp>
#include <hanse/hanse.hpp>

// Later releases have more types. Plug-ins of their own would compile the same headers again.
#if __has_include(<hanse/actors/signed.hpp>)
#include "notary.hpp"
#endif
#if __has_include(<hanse/actors/objects.hpp>)
#include "desk.hpp"
#endif

CAF_BEGIN_TYPE_ID_BLOCK(diary_types, caf::first_custom_type_id + 3100)
CAF_ADD_ATOM(diary_types, diaries, later_atom)
CAF_ADD_ATOM(diary_types, diaries, forward_atom)
CAF_END_TYPE_ID_BLOCK(diary_types)

namespace diaries {

using entry_actor = caf::typed_actor<caf::result<void>(std::string)>;
using diary_actor = entry_actor::extend<caf::result<void>(later_atom, std::uint32_t minutes, std::string),
                                        caf::result<void>(forward_atom, std::string peer, std::string)>;

} // namespace diaries

HANSE_PROTOCOL(diaries::diary_actor, "diary/1.0")

namespace diaries {

/// Appends each text that it gets to the value "entries".
class diary {
public:
  struct parameters {
    std::string topic; ///< of the domain "lab"; its events are entries, too

    template <class Inspector>
    friend bool inspect(Inspector& f, parameters& x) {
      return f.object(x).fields(f.field("topic", x.topic).fallback(std::string{}));
    }
  };

  diary(diary_actor::pointer self, hanse::durable_context context, parameters given)
      : self_(self), context_(std::move(context)), topic_(std::move(given.topic)) {}

  diary_actor::behavior_type make_behavior() {
    if (!topic_.empty()) subscribe();
    return {
        [this](const std::string& text) {
          if (text == "blot") throw std::runtime_error{"the ink has run"};
          const auto store = context_.store();
          store.put("entries", store.get<std::string>("entries", "") + text + ';');
        },
        [this](later_atom, std::uint32_t minutes, const std::string& text) {
          context_.set_timer(text, std::chrono::minutes{minutes}, text);
        },
        [this](forward_atom, const std::string& peer, const std::string& text) {
          hanse::compat::send(self_, context_.remote<diary_actor>(context_.peers().at(peer), {.reliable = true}), text);
        },
    };
  }

private:
  void subscribe() {
    context_.domain(self_, "lab").then([this](const hanse::async_domain& lab) {
      lab.topic<entry_actor>(topic_)
          .subscribe(caf::actor_cast<entry_actor>(self_))
          .then([this](const hanse::subscription&) { context_.event("subscribed"); });
    });
  }

  diary_actor::pointer self_;
  hanse::durable_context context_;
  std::string topic_;
};

} // namespace diaries

static hanse::expected<hanse::unit> add_types(hanse::engine_registry& registry) {
#if __has_include(<hanse/actors/signed.hpp>)
  if (auto added = registry.add<diaries::notary_actor, diaries::notary>("notary"); !added) return added;
#endif
#if __has_include(<hanse/actors/objects.hpp>)
  if (auto added = registry.add<diaries::desk_actor, diaries::desk>("desk"); !added) return added;
#endif
  return registry.add<diaries::diary_actor, diaries::diary>("diary");
}

HANSE_PLUGIN(caf::id_block::diary_types, add_types)
