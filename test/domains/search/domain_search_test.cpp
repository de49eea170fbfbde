// Searches in a simulated network of 1,000 nodes and 10,000 domains. A tenth of the nodes lie.
#include "hanse/domains/search/domain_search.hpp"

#include "hanse/transport/router/internal/identity_lookup.hpp"

#include "domains/samples.hpp"
#include "kit/rounds.hpp"

#include <unordered_map>
#include <unordered_set>

namespace domain_search_test {

using namespace hanse;
using namespace hanse::test;

namespace {

identity random_identity(random_source& random, identity_kind kind = identity_kind::individual) {
  std::array<std::byte, 32> data;
  random.fill(data);
  return identity::trusted(kind, data);
}

digest distance(const identity& a, const identity& b) {
  static std::unordered_map<identity, digest> places;
  const auto place = [](const identity& id) {
    const auto [known, is_new] = places.try_emplace(id);
    if (is_new) known->second = blake2b_256({as_byte_view("hanse-place-v1"), id.wire()});
    return known->second;
  };
  auto d = place(a);
  const auto other = place(b);
  for (std::size_t i = 0; i < d.bytes.size(); ++i) d.bytes[i] ^= other.bytes[i];
  return d;
}

/// The hosts of all nodes. Links are made when needed, and messages take no time.
class network {
public:
  network(random_source& random, std::size_t nodes, std::size_t liars, const place_search_config& config = {})
      : random_(random) {
    for (std::size_t i = 0; i < nodes; ++i) {
      ids_.push_back(random_identity(random));
      auto& made = nodes_[ids_.back()];
      made.machine = std::make_unique<domain_search>(ids_.back(), random, config);
      made.lies = i < liars;
      if (made.lies) liars_.push_back(ids_.back());
    }
    for (int i = 0; i < 4096; ++i) nobody_.push_back(random_identity(random));
    for (std::size_t i = 1; i < nodes; ++i)
      for (int links = 0; links < 3; ++links) link(ids_[i], ids_[random.below(i)]);
    for (int round = 0; round < 2; ++round)
      for (const auto& id : ids_) (void)look(id, id, std::nullopt);
  }

  /// Finds the nodes that should keep the domain's advert, and sends it to them.
  std::size_t announce(const identity& domain) {
    std::size_t copies = 0;
    for (const auto& to : look(honest(), domain, std::nullopt).nearest) {
      auto& node = nodes_.at(to);
      if (node.lies || !node.machine->is_near(domain)) continue;
      node.keeps.insert(domain);
      ++copies;
    }
    return copies;
  }

  struct outcome {
    bool is_found = false;
    std::size_t hops = 0, messages = 0;
    std::vector<identity> nearest;
  };

  /// Finds a domain, and counts the last hop to a member that the advert names.
  outcome find(const identity& domain) {
    auto o = look(honest(), domain, 0);
    return {o.is_found, o.hops + 1, o.messages + 2, {}};
  }

private:
  struct node {
    std::unique_ptr<domain_search> machine;
    std::unordered_set<identity> keeps, links;
    bool lies = false;
  };

  identity honest() {
    for (;;)
      if (const auto& id = ids_[random_.below(ids_.size())]; !nodes_.at(id).lies) return id;
  }

  void link(const identity& a, const identity& b) {
    auto& from = nodes_.at(a);
    auto& to = nodes_.at(b);
    if (!from.links.insert(b).second) return;
    to.links.insert(a);
    from.machine->add(b, to_bytes("advert"), now_);
    to.machine->add(a, to_bytes("advert"), now_);
  }

  /// A liar's answer: nodes that do not exist and other liars, all of them as close to the target as possible.
  search_effects lie(const identity& from, const identity& to, const identity& domain) {
    std::map<digest, identity> near;
    for (const auto* crowd : {&nobody_, &liars_})
      for (int i = 0; i < 24; ++i) {
        const auto& one = (*crowd)[random_.below(crowd->size())];
        near.emplace(distance(one, domain), one);
      }
    near.erase(distance(from, domain));
    domain_search told{from, random_, {.contacts = search_nodes_max}};
    for (const auto& [d, id] : near)
      if (told.contacts() < search_nodes_max) told.add(id, to_bytes("advert"), now_);
    search_effects out;
    told.answer(to, domain, out);
    return out;
  }

  outcome look(const identity& who, const identity& domain, std::optional<std::uint64_t> version) {
    outcome o;
    std::map<identity, std::size_t> depth;
    auto& machine = *nodes_.at(who).machine;
    search_effects own;
    REQUIRE(machine.start(domain, version, now_, own));
    while (machine.is_searching(domain) || !own.empty()) {
      for (auto& e : std::exchange(own, {})) {
        if (auto* ended = std::get_if<search_ended>(&e); ended && ended->domain == domain) o.nearest = ended->nearest;
        const auto* m = std::get_if<peer_message>(&e);
        if (!m) continue;
        ++o.messages;
        const auto to = nodes_.find(m->to);
        if (to == nodes_.end()) continue; // the node does not exist
        link(who, m->to);
        search_effects theirs;
        REQUIRE(to->second.machine->receive(who, m->body, now_, theirs));
        ++o.messages;
        const auto hops = std::max<std::size_t>(depth[m->to], 1);
        if (!to->second.lies && version && to->second.keeps.contains(domain)) {
          machine.stop(domain);
          o.is_found = true;
          o.hops = hops;
          return o;
        }
        theirs.clear();
        if (to->second.lies) {
          theirs = lie(m->to, who, domain);
        } else {
          to->second.machine->answer(who, domain, theirs);
        }
        const auto& body = std::get<peer_message>(theirs.front()).body;
        note(body, hops + 1, depth);
        (void)machine.receive(m->to, body, now_, own);
      }
      if (!own.empty() || !machine.is_searching(domain)) continue;
      now_ = std::max(now_, *machine.next_timer());
      machine.tick(now_, own);
    }
    now_ += 1000;
    return o;
  }

  static void note(byte_view body, std::size_t hops, std::map<identity, std::size_t>& depth) {
    msgpack_reader in{body};
    in.array_exactly(4);
    in.unsigned_integer(), in.unsigned_integer(), in.blob(64);
    for (auto left = in.array(64); left > 1; left -= 2) {
      depth.try_emplace(*identity::decode_unchecked(in.blob(64)), hops);
      in.blob(64);
    }
  }

  random_source& random_;
  std::unordered_map<identity, node> nodes_;
  std::vector<identity> ids_, liars_, nobody_;
  time_ms now_ = 1'000'000;
};

} // namespace

TEST_CASE("domain search: among 10,000 domains and 1,000 nodes, 100 of which lie, nearly every search succeeds") {
  const auto seed = fresh_seed();
  CAPTURE(seed);
  seeded_random random{seed};
  network net{random, 1000, 100};
  std::vector<identity> domains;
  std::size_t copies = 0;
  for (auto left = rounds(10'000); left > 0; --left) {
    domains.push_back(random_identity(random, identity_kind::composite));
    copies += net.announce(domains.back());
  }
  constexpr std::size_t searches = 2000;
  std::size_t found = 0, hops = 0, messages = 0, most_hops = 0, most_messages = 0;
  for (std::size_t i = 0; i < searches; ++i) {
    const auto o = net.find(domains[random.below(domains.size())]);
    found += o.is_found && o.hops <= 8 && o.messages <= 100 ? 1 : 0;
    hops += o.hops;
    messages += o.messages;
    most_hops = std::max(most_hops, o.hops);
    most_messages = std::max(most_messages, o.messages);
  }
  MESSAGE(found << " of " << searches << " searches succeeded; hops " << hops / searches << ", at most " << most_hops
                << "; messages " << messages / searches << ", at most " << most_messages << "; copies of an advert "
                << copies / domains.size());
  CHECK(found * 1000 >= searches * 985); // the average is above 99%; this leaves half a percent for chance
}

TEST_CASE("domain search: with the settings for engines, one round tolerates as many liars") {
  seeded_random random{7};
  network net{random, 1000, 100, internal::identity_search_config};
  constexpr std::size_t searches = 500;
  std::size_t found = 0;
  for (std::size_t i = 0; i < searches; ++i) {
    const auto engine = random_identity(random);
    net.announce(engine);
    found += net.find(engine).is_found ? 1 : 0;
  }
  MESSAGE(found << " of " << searches << " searches succeeded");
  CHECK(found * 1000 >= searches * 985);
}

TEST_CASE("domain search: a late answer counts, and only a node that was dialled becomes a keeper") {
  seeded_random random{7};
  const auto here = random_identity(random), slow = random_identity(random), engine = random_identity(random);
  std::vector<identity> others(20);
  std::ranges::generate(others, [&] { return random_identity(random); });
  const place_search_config config{.copies = 1, .refresh_ms = 0, .late_ms = 10'000};
  place_search a{here, random, config}, b{slow, random, config};
  a.add(slow, to_bytes("advert"), 1, false);
  for (const auto& node : others) b.add(node, to_bytes("advert"), 1, node == others.back());
  search_effects out, answers;
  REQUIRE(a.start(engine, std::nullopt, 1, out));
  a.tick(5000, out);
  b.answer(here, engine, answers);
  const auto near = std::get<peer_message>(answers.front()).body;
  CHECK(as_text(near).find(as_text(others.back().wire())) != std::string_view::npos);
  REQUIRE(a.receive(slow, near, 5000, out, false));
  CHECK(a.is_searching(engine)); // `slow` is no keeper, so the nodes that it has named are asked
  for (int round = 0; round < 3; ++round)
    for (const auto& node : others) a.unreachable(node, 5000, out);
  CHECK_FALSE(a.is_searching(engine));
}

TEST_CASE("domain search: a search for an unknown domain ends within its limit of messages") {
  seeded_random random{7};
  network net{random, 100, 0};
  const auto o = net.find(random_identity(random, identity_kind::composite));
  CHECK_FALSE(o.is_found);
  CHECK(o.messages <= 100);
}

TEST_CASE("domain search: unrequested, repeated and malformed messages are refused") {
  seeded_random random{7};
  const auto here = random_identity(random), there = random_identity(random), domain = random_identity(random);
  domain_search a{here, random}, b{there, random, {.asked = {1, 100, 1000}}};
  search_effects out;
  a.add(there, to_bytes("advert"), 1);
  b.add(domain, to_bytes("advert"), 1);
  REQUIRE(a.start(domain, 0, 1, out));
  const auto seek = std::get<peer_message>(out.back()).body;
  CHECK(domain_search::takes(seek));
  out.clear();
  REQUIRE(b.receive(here, seek, 1, out));
  CHECK(b.receive(here, seek, 2, out).code() == errc::rate_limited);
  REQUIRE(std::get<search_asked>(out.front()).domain == domain);
  out.clear();
  b.answer(here, domain, out);
  const auto near = std::get<peer_message>(out.front()).body;
  out.clear();
  CHECK(a.receive(domain, near, 2, out).code() == errc::not_found); // another node than the one that was asked
  for_each_other_length(near, [&](byte_view bad) { CHECK_FALSE(a.receive(there, bad, 2, out)); });
  CHECK(a.receive(there, near, 2, out));
  CHECK(a.receive(there, near, 2, out).code() == errc::not_found); // a second answer
  CHECK(a.contacts() == 1); // nodes in an answer become contacts only when they answer themselves
}

TEST_CASE("domain search: strangers leave a quarter of the referrals to established nodes") {
  struct listed_standings : internal::standings {
    std::map<identity, bool> nodes;
    void set_default(bool) override {}
    void set(const identity& node, bool is_established) override { nodes[node] = is_established; }
    bool is_established(const identity& node) const override { return nodes.at(node); }
  };
  seeded_random random{7};
  const auto standings = std::make_shared<listed_standings>();
  const auto here = random_identity(random);
  domain_search keeper{here, random, {.referrals_max = 8}, standings};
  const auto accepted_offers = [&](bool are_established) {
    int count = 0;
    for (int i = 0; i < 10; ++i) {
      const auto node = random_identity(random);
      standings->set(node, are_established);
      search_effects offer, out;
      domain_search{node, random}.offer_referral(here, random_identity(random), to_bytes("advert"), offer);
      if (keeper.receive(node, std::get<peer_message>(offer.front()).body, 1, out)) ++count;
    }
    return count;
  };
  CHECK(accepted_offers(false) == 6);
  CHECK(accepted_offers(true) == 2);
}

} // namespace domain_search_test
