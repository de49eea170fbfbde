// See stacks.hpp.
#include "hanse/lab/world/stacks.hpp"

namespace hanse::test {
namespace {

template <class T>
T or_failure(world& w, expected<T> result) {
  if (!result) w.expect(false, "the stack starts: " + to_string(result.error()));
  return *std::move(result);
}

} // namespace

running_stack start_stack(world& w, const std::filesystem::path& file, std::size_t nodes, std::string_view changes,
                          expected<unit> (*add_types)(engine_registry&)) {
  const auto engines = or_failure(w, or_failure(w, stack::load(file)).with(changes));
  engine_registry types;
  or_failure(w, add_types(types));
  running_stack running{&w};
  for (std::size_t number = 1; number <= nodes; ++number) {
    const auto& name = running.names.emplace_back('n' + std::to_string(number));
    for (const auto& e : engines.engines) running.members[name][e.name] = w.key(name + '/' + e.name).identity();
  }
  for (const auto& name : running.names)
    w.start(name, [&w, name, engines, types, members = running.members](node& n) {
      or_failure(w, types.spawn(n, engines, members, [&](const std::string& e) { return w.key(name + '/' + e); }));
    });
  return running;
}

} // namespace hanse::test
