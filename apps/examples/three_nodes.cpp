// Three nodes, a private domain, a topic and a file. The nodes live in this process and talk over TLS on loopback,
// as three processes would.
#include <hanse/hanse.hpp>

#include <fstream>
#include <future>
#include <iostream>

// [news]
struct news {
  void headline(std::string line);
  HANSE_METHODS(headline)
};
// [news]

/// Ends at the first step that fails, and returns its error.
hanse::expected<hanse::unit> run(caf::actor_system& system, const std::filesystem::path& folder,
                                 std::promise<std::string>& heard) {
  // [all]
  HANSE_TRY(auto alice, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto bob, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto carol, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto lab, alice->create_domain("lab"));
  HANSE_TRY(auto bobs_lab, bob->join(lab.ticket()));
  HANSE_TRY(auto carols_lab, carol->join(lab.ticket()));
  HANSE_CHECK(bobs_lab.topic<news>("news").subscribe([&](const std::string& line) { heard.set_value(line); }));
  HANSE_CHECK(carols_lab.topic<news>("news").publish<&news::headline>("hello"));
  std::cout << "bob hears: " << heard.get_future().get() << '\n';
  HANSE_TRY(auto capability, lab.put_file(folder / "data.txt"));
  HANSE_CHECK(carols_lab.get_file(capability, folder / "copy.txt"));
  // [all]
  return hanse::ok();
}

int main() {
  auto name = (std::filesystem::temp_directory_path() / "hanse-three-nodes-XXXXXX").string();
  if (mkdtemp(name.data()) == nullptr) return EXIT_FAILURE;
  const std::filesystem::path folder = name;
  std::ofstream{folder / "data.txt"} << "42 measurements\n";

  std::promise<std::string> heard;
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto done = run(system, folder, heard);
  if (done)
    std::cout << "carol reads: " << std::ifstream{folder / "copy.txt"}.rdbuf();
  else
    std::cerr << to_string(done.error()) << '\n';
  std::filesystem::remove_all(folder);
  return done ? EXIT_SUCCESS : EXIT_FAILURE;
}
