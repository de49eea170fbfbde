// The process of one of three weather services. It reads commands from standard input. See docs/guide/tutorial.md.
#include "weather.hpp"

#include <hanse/crypto/keys/key_file.hpp>

#include <fstream>
#include <iostream>
#include <sstream>

using namespace std::chrono_literals;
using result = hanse::expected<hanse::unit>;

/// Returns an empty text if the file is missing.
std::string last_line(const std::string& file) {
  std::ifstream in{file};
  std::string last;
  for (std::string line; std::getline(in, line);) last = line;
  return last;
}

hanse::expected<hanse::identity> identity_of(const std::string& name) {
  HANSE_TRY(const auto advert, hanse::parse_ticket(last_line(name + ".ticket")));
  return advert.value.node;
}

result say(const std::string& line) {
  std::cout << line + '\n' << std::flush;
  return hanse::ok();
}

// [sign]
result sign(const hanse::key_pair& key) {
  HANSE_TRY(const auto oslo, identity_of("oslo"));
  HANSE_TRY(const auto bern, identity_of("bern"));
  HANSE_TRY(const auto rome, identity_of("rome"));
  HANSE_TRY(const auto two_of_three, hanse::signer_group::of(2, {oslo, bern, rome}));
  const hanse::draft_options terms{.name = "weather", .owner = two_of_three, .introducers = {last_line("oslo.ticket")}};

  const auto text = last_line("weather.draft");
  HANSE_TRY(auto draft, text.empty() ? hanse::domain_draft::make(terms) : hanse::domain_draft::parse(text));
  if (draft.options() != terms) return hanse::error{hanse::errc::bad_value, "weather.draft has other terms"};
  HANSE_CHECK(draft.sign(key));
  std::ofstream{"weather.draft"} << to_string(draft);
  return say("signed by " + std::to_string(draft.signers().size()) + " of 3");
}
// [sign]

// [join]
result join(hanse::node& node, const std::string& psk_file) {
  HANSE_TRY(const auto draft, hanse::domain_draft::parse(last_line("weather.draft")));
  HANSE_TRY(const auto ticket, draft.ticket());
  HANSE_TRY(const auto domain, node.join(ticket, {.psk = last_line(psk_file)}));
  return say("joined " + domain.name());
}
// [join]

// [serve]
result serve(hanse::node& node, const hanse::domain_handle& domain) {
  HANSE_CHECK(node.spawn_engine<forecaster>({.serves = {domain.id()}}));
  return say("serving forecasts");
}
// [serve]

// [ask]
result ask(hanse::node& node, const hanse::domain_handle& domain, const std::string& city) {
  const auto anyone = node.remote<forecaster>(domain.id(), {.ttl_ms = 10'000, .hedged = true});
  HANSE_TRY(const auto answer, anyone.tomorrow(city).within(10s).get());
  return say(answer.source + " expects " + std::to_string(answer.degrees));
}
// [ask]

// [trust]
result trust(hanse::node& node, const std::string& name) {
  HANSE_TRY(const auto partner, identity_of(name));
  HANSE_CHECK(node.set_trust(partner, 200));
  return say("preferring " + name);
}
// [trust]

// [topic]
result subscribe(const hanse::domain_handle& domain) {
  const auto show = [](const std::string& file, const hanse::eris_capability& capability) {
    (void)say("new report " + file + ": " + to_urn(capability));
  };
  HANSE_CHECK(domain.topic<reports>("reports").subscribe(show));
  return say("subscribed");
}

result share(const hanse::domain_handle& domain, const std::string& file) {
  HANSE_TRY(const auto capability, domain.put_file(file));
  HANSE_CHECK(domain.topic<reports>("reports").publish<&reports::report>(file, capability));
  return say("shared " + file);
}
// [topic]

// [fetch]
result fetch(const hanse::domain_handle& domain, const std::string& urn, const std::string& file) {
  HANSE_TRY(const auto capability, hanse::parse_eris_urn(urn));
  HANSE_CHECK(domain.get_file(capability, file));
  return say("wrote " + file);
}
// [fetch]

result obey(hanse::node& node, const hanse::key_pair& key, const std::string& line) {
  std::string command, first, second;
  std::istringstream{line} >> command >> first >> second;
  if (command == "sign") return sign(key);
  if (command == "join") return join(node, first);
  if (command == "trust") return trust(node, first);
  HANSE_TRY(const auto domain, node.domain("weather"));
  if (command == "serve") return serve(node, domain);
  if (command == "ask") return ask(node, domain, first);
  if (command == "subscribe") return subscribe(domain);
  if (command == "share") return share(domain, first);
  if (command == "fetch") return fetch(domain, first, second);
  return say("the commands are sign, join, serve, ask, trust, subscribe, share and fetch");
}

// [run]
result run(const std::string& name) {
  hanse::system_config<> config;
  caf::actor_system system{config};
  HANSE_TRY(const auto key, hanse::load_key_file(name + ".key"));
  HANSE_TRY(auto node, hanse::node::start(system, {.key = key, .name = name, .listen = {"tls://127.0.0.1:0"}}));
  std::ofstream{name + ".ticket"} << node->ticket();
  std::cout << name << " is ready" << std::endl;
  for (std::string line; std::getline(std::cin, line);)
    if (const auto done = obey(*node, key, line); !done) std::cout << to_string(done.error()) << std::endl;
  return hanse::ok();
}
// [run]

int main(int argc, char** argv) {
  const auto done = argc == 2 ? run(argv[1]) : hanse::error{hanse::errc::bad_value, "usage: weather oslo|bern|rome"};
  if (!done) std::cerr << to_string(done.error()) << std::endl;
  return done ? 0 : 1;
}
