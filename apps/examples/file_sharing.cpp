// File sharing among the members of a domain. Alice stores a file with replicas at two other members, who can still
// read it after alice has left. The file becomes encrypted blocks, each named by its hash, so no member can pass off a
// wrong one. Only a member that has the capability (urn:eris:…) can read the file. `hanse put` and `hanse get` do the
// same from a shell.
#include <hanse/hanse.hpp>

#include <fstream>
#include <iostream>

std::string text_of(const std::filesystem::path& path) {
  std::ifstream in{path, std::ios::binary};
  return {std::istreambuf_iterator<char>{in}, {}};
}

hanse::expected<hanse::unit> share(caf::actor_system& system, const std::filesystem::path& folder) {
  HANSE_TRY(auto alice, hanse::node::start(system, {.name = "alice", .listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto bob, hanse::node::start(system, {.name = "bob", .listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto carol, hanse::node::start(system, {.name = "carol", .listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto at_alice, alice->create_domain("films"));
  HANSE_TRY(auto at_bob, bob->join(at_alice.ticket()));
  HANSE_TRY(auto at_carol, carol->join(at_alice.ticket()));
  for (const auto& films : {at_alice, at_bob, at_carol}) HANSE_CHECK(films.await_members(3));

  { // a file of 3 MB
    std::ofstream film{folder / "film", std::ios::binary};
    for (int i = 0; i < 250'000; ++i) film << "line " << 1'000'000 + i;
  }
  // [share]
  HANSE_TRY(const auto film, at_alice.put_file(folder / "film", {.replicas = 2}));
  HANSE_CHECK(at_bob.get_file(film, folder / "bob's copy"));
  alice->stop(); // two members still have the blocks
  HANSE_CHECK(at_carol.get_file(film, folder / "carol's copy"));
  // [share]
  const auto original = text_of(folder / "film");
  std::cout << "alice shares " << original.size() << " bytes" << std::endl;
  std::cout << "bob has the same: " << (text_of(folder / "bob's copy") == original) << std::endl;
  std::cout << "carol, when alice is gone: " << (text_of(folder / "carol's copy") == original) << std::endl;
  auto wrong = film; // a capability with a wrong key
  wrong.root.key[0] ^= std::byte{1};
  std::cout << "with a wrong key: " << to_string(at_carol.get(wrong).code()) << std::endl;
  return hanse::ok();
}

int main() {
  hanse::system_config<> config;
  caf::actor_system system{config};
  auto name = (std::filesystem::temp_directory_path() / "hanse-file-sharing-XXXXXX").string();
  if (!mkdtemp(name.data())) return std::perror(name.c_str()), 1;
  std::cout << std::boolalpha;
  const auto done = share(system, name);
  if (!done) std::cerr << to_string(done.error()) << std::endl;
  std::filesystem::remove_all(name);
  return done ? 0 : 1;
}
