// Engines with state outside of themselves, for the tests of verdicts. A call names what the engine does.
#include <hanse/actors/durable.hpp>
#include <hanse/actors/plugin.hpp>

#include <filesystem>
#include <stdexcept>

using desk_actor = caf::typed_actor<caf::result<std::int64_t>(std::string)>;

HANSE_PROTOCOL(desk_actor, "desk/1.0")

std::int64_t n = 0; ///< its symbol is not mangled, and looks like the mangled name of a type

namespace {

std::int64_t last_number = 0;
const std::string motto(100, 'm');

std::int64_t remember(const std::string& word) {
  static std::vector<std::string> words;
  words.push_back(word);
  return std::ssize(words);
}

std::int64_t look_up(const std::string& word) {
  static const std::map<std::string, std::int64_t> constants{{"constant", std::ssize(motto)}};
  static std::mutex mutex;
  const std::lock_guard lock{mutex};
  return constants.at(word);
}

struct desk {
  desk(desk_actor::pointer, const hanse::engine_context&) {}

  desk_actor::behavior_type make_behavior() {
    return {[](const std::string& what) -> std::int64_t {
      if (what == "number") return ++last_number;
      if (what == "global") return ++n;
      if (what == "list") return remember(what);
      if (what == "take the file") return std::filesystem::remove("file") ? 1 : 0;
      return look_up(what);
    }};
  }
};

/// Undoes each turn.
struct refuser {
  refuser(desk_actor::pointer, const hanse::durable_context&) {}

  desk_actor::behavior_type make_behavior() {
    return {[](const std::string& what) -> caf::result<std::int64_t> { throw std::runtime_error{what}; }};
  }
};

hanse::expected<hanse::unit> add_desks(hanse::engine_registry& registry) {
  HANSE_CHECK((registry.add<desk_actor, desk>("desk")));
  return registry.add<desk_actor, refuser>("refuser");
}

} // namespace

HANSE_PLUGIN(hanse::no_type_ids, add_desks)
