// Three of four notaries countersign a deed. A fifth party checks their certificate without any node, and so can
// `hanse verify`: give this program the name of a file to write it to.
#include <hanse/actors/signed.hpp>
#include <hanse/actors/system_config.hpp>

#include <fstream>
#include <iostream>

// [notary]
struct notary {
  static constexpr auto protocol = "notary/1.0";
  hanse::signed_value<std::string> witness(const std::string& deed) { return context.sign(deed, "land registry"); }
  HANSE_METHODS(witness)

  hanse::engine_context context;
};
// [notary]

hanse::expected<hanse::bytes> countersign(caf::actor_system& system) {
  // [use]
  HANSE_TRY(auto office, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto buyer, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_CHECK(buyer->add(office->ticket()));
  HANSE_CHECK(office->add(buyer->ticket()));
  std::vector<hanse::identity> notaries;
  for (int i = 0; i < 4; ++i) notaries.push_back(office->spawn_engine<notary>({})->id);
  HANSE_TRY(const auto chamber, hanse::signer_group::quorum_of(notaries)); // three of four

  hanse::collector<std::string> signatures{chamber, "land registry"};
  for (const auto& id : {notaries[0], notaries[1], notaries[3]}) {
    HANSE_TRY(const auto signature, buyer->remote<notary>(id).witness("Plot 7 belongs to Ada").get());
    signatures.add(signature);
  }
  const auto certificate = signatures.certificate();
  if (!certificate) return hanse::errc::threshold_not_met;
  const hanse::bytes file = certificate->wire();

  // Years later, somebody who knows only the chamber's identity reads the file.
  HANSE_TRY(const auto deed, hanse::certificate<std::string>::decode(file));
  if (deed.is_by(chamber.id(), "land registry")) std::cout << deed.signers().size() << " notaries: " << *deed << '\n';
  // [use]
  return file;
}

int main(int argc, char** argv) {
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto file = countersign(system);
  if (!file) std::cerr << to_string(file.error()) << '\n';
  if (file && argc > 1) std::ofstream{argv[1], std::ios::binary} << hanse::as_text(*file);
  return file ? 0 : 1;
}
