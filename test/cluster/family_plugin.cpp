// Engine types for engine_data.py. "parent" spawns a durable child at each start, which counts its own starts. The
// constructors of "plain_reader" and "durable_reader" throw if a file is missing.
#include <hanse/actors/plugin.hpp>
#include <hanse/hanse.hpp>

#include <filesystem>

namespace family {

using member_actor = caf::typed_actor<caf::result<void>(std::string)>;

struct child {
  child(member_actor::pointer, const hanse::durable_context& context) : store(context.store()) {}

  member_actor::behavior_type make_behavior() const {
    store.put("starts", store.get<std::int64_t>("starts", 0) + 1);
    return {[](const std::string&) {}};
  }

  hanse::engine_store store;
};

} // namespace family

HANSE_PROTOCOL(family::member_actor, "family/1.0")

namespace family {

struct parent {
  parent(member_actor::pointer, hanse::durable_context context) : context(std::move(context)) {}

  member_actor::behavior_type make_behavior() const {
    (void)context.spawn_engine<member_actor, child>({.name = "child"});
    return {[](const std::string&) {}};
  }

  hanse::durable_context context;
};

template <class Context>
struct reader {
  struct parameters {
    std::string file;
    friend bool inspect(auto& f, parameters& x) { return f.object(x).fields(f.field("file", x.file)); }
  };

  reader(member_actor::pointer, const Context& context, const parameters& given) {
    if constexpr (requires { context.store(); })
      context.store().put("starts", context.store().template get<std::int64_t>("starts", 0) + 1);
    if (!std::filesystem::exists(given.file)) throw std::runtime_error{"the timetable is missing"};
  }

  member_actor::behavior_type make_behavior() const {
    return {[](const std::string& why) { throw std::runtime_error{why}; }};
  }
};

} // namespace family

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) {
  (void)registry.add<family::member_actor, family::reader<hanse::engine_context>>("plain_reader");
  (void)registry.add<family::member_actor, family::reader<hanse::durable_context>>("durable_reader");
  return registry.add<family::member_actor, family::parent>("parent");
})
