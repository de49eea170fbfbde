// Three of four notaries countersign a deed. A fifth party checks their certificate without any node, and so can
// `hanse verify`: give this program the name of a file to write it to.
#include <hanse/actors/signed.hpp>
#include <hanse/actors/system_config.hpp>

#include <fstream>
#include <iostream>

// clang-format off
// [notary]
CAF_BEGIN_TYPE_ID_BLOCK(notaries, caf::first_custom_type_id)
  CAF_ADD_TYPE_ID(notaries, (hanse::signed_value<std::string>))
CAF_END_TYPE_ID_BLOCK(notaries)

using notary_actor = caf::typed_actor<caf::result<hanse::signed_value<std::string>>(std::string)>;
HANSE_PROTOCOL(notary_actor, "notary/1.0")

struct notary {
  notary(notary_actor::pointer, hanse::engine_context c) : context(std::move(c)) {}
  notary_actor::behavior_type make_behavior() {
    return {[this](const std::string& deed) { return context.sign(deed, "land registry"); }};
  }
  hanse::engine_context context;
};
// [notary]
// clang-format on

hanse::expected<hanse::bytes> countersign(caf::actor_system& system) {
  // [use]
  HANSE_TRY(auto office, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto buyer, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_CHECK(buyer->add(office->ticket()));
  HANSE_CHECK(office->add(buyer->ticket()));
  std::vector<hanse::identity> notaries;
  for (int i = 0; i < 4; ++i) notaries.push_back(office->spawn_engine<notary_actor, notary>({})->id);
  HANSE_TRY(const auto chamber, hanse::signer_group::quorum_of(notaries)); // three of four

  hanse::collector<std::string> signatures{chamber, "land registry"};
  caf::scoped_actor self{system};
  for (const auto& id : {notaries[0], notaries[1], notaries[3]}) {
    const auto signer = buyer->remote<notary_actor>(id);
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
    auto request = self->mail("Plot 7 belongs to Ada").request(signer, std::chrono::seconds{10});
#else // CAF 0.18
    auto request = self->request(signer, std::chrono::seconds{10}, "Plot 7 belongs to Ada");
#endif
    std::move(request).receive([&](const hanse::signed_value<std::string>& deed) { signatures.add(deed); },
                               [](const caf::error& why) { std::cout << to_string(why) << '\n'; });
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
  hanse::system_config<caf::id_block::notaries> config;
  caf::actor_system system{config};
  const auto file = countersign(system);
  if (!file) std::cerr << to_string(file.error()) << '\n';
  if (file && argc > 1) std::ofstream{argv[1], std::ios::binary} << hanse::as_text(*file);
  return file ? 0 : 1;
}
