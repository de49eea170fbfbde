// Settings that all members of a domain see. A program writes them, and an engine at another node follows them without
// ever waiting.
#include <hanse/hanse.hpp>

#include <iostream>

// [engine]
/// Joins a domain, takes its colour from there, and reports what it shows.
class lamp {
public:
  static constexpr auto protocol = "lamp/1.0";
  lamp(const hanse::engine_context& context, const std::string& ticket) { context.start(follow(context, ticket)); }
  std::string colour() const { return colour_; }
  HANSE_METHODS(colour)

private:
  hanse::task<hanse::expected<hanse::unit>> follow(hanse::engine_context context, std::string ticket) {
    HANSE_CO_TRY(const auto lab, co_await context.join(ticket));
    lab.watch("lamp/colour", [this, lab](const hanse::value_change& change) {
      colour_ = change.value.value_or("off");
      lab.set("lamp/shows", colour_);
    });
    co_return hanse::ok();
  }

  std::string colour_ = "off";
};
// [engine]

hanse::expected<hanse::unit> run(caf::actor_system& system) {
  HANSE_TRY(auto desk, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto hall, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  // [values]
  HANSE_TRY(auto lab, desk->create_domain("lab"));
  HANSE_CHECK(lab.set("lamp/colour", "red"));
  HANSE_CHECK(hall->spawn_engine<lamp>({}, lab.ticket()));
  HANSE_TRY(auto shown, lab.await_value("lamp/shows"));
  HANSE_TRY(auto keys, lab.keys("lamp/"));
  // [values]
  std::cout << "the lamp shows " << shown << '\n';
  for (const auto& key : keys) std::cout << key << '\n';
  return hanse::ok();
}

int main() {
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto done = run(system);
  if (!done) std::cerr << to_string(done.error()) << '\n';
  return done ? EXIT_SUCCESS : EXIT_FAILURE;
}
