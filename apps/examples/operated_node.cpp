// A program whose node can be operated with `hanse`, its dashboard and Python. Usage: operated_node DATA_DIR
#include <hanse/control.hpp>
#include <hanse/hanse.hpp>

#include <iostream>
#include <semaphore>

struct visitors {
  static constexpr auto protocol = "visitors/1.0";

  std::int64_t count_one() const {
    const auto count = context.store().get<std::int64_t>("count", 0) + 1;
    context.store().put("count", count);
    return count;
  }
  HANSE_METHODS(count_one)

  hanse::durable_context context;
};

// [serve]
hanse::expected<hanse::unit> serve(caf::actor_system& system, const std::string& data_dir) {
  std::counting_semaphore stop{0};
  HANSE_TRY(auto node, hanse::node::start(system, {.data_dir = data_dir, .listen = {"tls://127.0.0.1:0"}}));
  HANSE_CHECK(node->spawn_engine<visitors>({.name = "visitors"}));
  HANSE_CHECK(hanse::open_control_socket(*node, {.on_stop = [&stop] { stop.release(); }}));
  std::cout << "ready" << std::endl;
  stop.acquire(); // until `hanse node stop`
  return hanse::ok();
}
// [serve]

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: operated_node DATA_DIR\n";
    return 2;
  }
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto served = serve(system, argv[1]);
  if (!served) std::cerr << to_string(served.error()) << '\n';
  return served ? 0 : 1;
}
