// A few nodes in the domain "lab", and a subscriber that notes what it gets.
#pragma once

#include "kit/seeds.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

using news_actor = caf::typed_actor<caf::result<void>(std::string)>;
HANSE_PROTOCOL(news_actor, "news/1.0")

namespace long_use_test {

using namespace hanse;
using texts = std::vector<std::string>;

struct deaf_engine {
  static news_actor::behavior_type make_behavior() {
    return {[](const std::string&) {}};
  }
};

struct lab {
  /// The first node is the founder.
  explicit lab(const texts& names, const node_options& options = {}, std::uint64_t seed = test::seed()) : w{seed} {
    for (const auto& name : names) w.start(name, {}, options);
    const auto ticket = w[names.front()].create_domain("lab")->ticket();
    for (std::size_t i = 1; i < names.size(); ++i) REQUIRE(w[names[i]].join(ticket));
    w.run_for(10'000);
  }

  domain_handle domain_at(const std::string& name) { return *w[name].domain("lab"); }
  node_topics& topics_at(const std::string& name) { return *w[name].parts()->topics; }

  topic_handle<news_actor> topic_at(const std::string& name, const std::string& topic = "news") {
    return domain_at(name).topic<news_actor>(topic);
  }

  /// Notes each event in `heard`, and the reason of each gap.
  void listen_at(const std::string& name, std::uint32_t history = 0, const std::string& topic = "news") {
    const auto on_lost = [this](const topic_gap& gap) { heard.emplace_back(to_string(gap.reason)); };
    REQUIRE(topic_at(name, topic)
                .subscribe([this](const std::string& text) { heard.push_back(text); },
                           {.history = history, .on_lost = on_lost}));
  }

  void restart_cleanly(const std::string& name) {
    w[name].stop();
    w.crash(name);
    w.restart(name);
  }

  std::size_t rows_at(const std::string& name, const std::string& table) {
    return w.disk_of(name).tables[table].size();
  }

  texts heard;
  test::world w;
};

} // namespace long_use_test
