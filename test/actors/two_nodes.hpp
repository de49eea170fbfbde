// Two or more nodes in one process, for the tests of the actors layer.
#pragma once

#include "actors/calculator.hpp"
#include "kit/eventually.hpp"
#include "kit/temporary_directory.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/node_parts.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/function_view.hpp>
#include <doctest/doctest.h>
#include <filesystem>
#include <stdlib.h>

inline hanse::key_pair key_of(std::uint64_t seed) {
  hanse::seeded_random random{seed};
  return hanse::key_pair::generate(random);
}

/// Passes messages to `destination` with that protocol name to `service`, as the topics of a node do.
inline hanse::expected<hanse::unit> claim(hanse::node& n, const hanse::identity& destination,
                                          const std::string& protocol, const hanse::service_actor& service) {
  return hanse::internal::ask<hanse::unit>(*n.core(), n.core()->router, hanse::claim_atom_v, destination, protocol,
                                           caf::actor_cast<caf::strong_actor_ptr>(service));
}

/// Sets the members of a domain, as the domains of a node do.
inline hanse::expected<hanse::unit> set_members(hanse::node& n, hanse::domain_members d) {
  return hanse::internal::ask<hanse::unit>(*n.core(), n.core()->router, hanse::set_members_atom_v, std::move(d));
}

/// A node whose domains, blocks and topics run.
struct node_with_parts : hanse::node_parts {
  std::unique_ptr<hanse::node> owner;
};

struct node_fixture {
  struct config : caf::actor_system_config {
    config() { set("caf.scheduler.max-threads", 2); }
  };

  hanse::node_options options_at(std::string address, hanse::node_options o = {}) const {
    if (!address.empty()) o.listen = {std::move(address)};
    o.memory = memory;
    if (!o.default_callers && serves_strangers) o.default_callers = hanse::caller_set::anybody();
    if (!o.sink) o.log = std::getenv("HANSE_TEST_LOG") ? hanse::log_level::trace : hanse::log_level::quiet;
    return o;
  }

  std::unique_ptr<hanse::node> start(std::string address, hanse::node_options o = {}) {
    auto n = hanse::node::start(system, options_at(std::move(address), std::move(o)));
    REQUIRE_MESSAGE(n, (n ? "" : to_string(n.error())));
    return std::move(*n);
  }

  /// Starts a node with the key `key_of(seed)`, and its parts. Without an address, it listens in memory.
  std::unique_ptr<node_with_parts> host(std::uint64_t seed, hanse::node_options o = {},
                                        const hanse::part_options& parts = {}) {
    o.key = key_of(seed);
    o.parts = std::make_shared<hanse::part_options>(parts);
    if (o.listen.empty()) o.listen = {"mem://host-" + std::to_string(seed)};
    auto n = start("", std::move(o));
    const auto running = n->parts();
    REQUIRE(running);
    return std::make_unique<node_with_parts>(node_with_parts{*running, std::move(n)});
  }

  /// The domain "lab" of the owner `key_of(owner)`.
  static hanse::domain_config config_of(std::uint64_t owner, const node_with_parts& introducer) {
    hanse::domain_config c;
    c.auth = hanse::auth_mechanism::none;
    c.domain = key_of(owner).identity();
    c.version = 1;
    c.name = "lab";
    c.introducers = {make_introducer(introducer.node->core()->advert)};
    return c;
  }

  template <class Handle, class... Ts>
  auto ask(const Handle& h, Ts... xs) {
    return caf::make_function_view(h, std::chrono::seconds{30})(xs...);
  }

  static constexpr auto eventually = hanse::test::eventually;

  static std::uint64_t drops(hanse::node& n, hanse::errc reason) {
    auto all = n.services().counters.drops();
    auto i = all.find(std::string{hanse::to_string(reason)});
    return i == all.end() ? 0 : i->second;
  }

  /// Most tests here decide which node dials, or count a stranger's share, so their nodes must not add each other.
  bool serves_strangers = true;
  config cfg;
  caf::actor_system system{cfg};
  std::shared_ptr<hanse::mem_network> memory = std::make_shared<hanse::mem_network>();
};
