// Large Plumtree domains of real nodes in a simulated network. HANSE_SCALE_SEEDS runs more seeds of the random test,
// and HANSE_SCALE_MEMBERS makes the crowd that joins at once larger.
#include "hanse/actors/domain_news.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

#include <cstdlib>

using namespace hanse;

using idle_actor = caf::typed_actor<caf::result<void>(std::int32_t)>;
HANSE_PROTOCOL(idle_actor, "idle/1.0")

namespace {

struct idle_engine {
  explicit idle_engine(idle_actor::pointer) {}
  static idle_actor::behavior_type make_behavior() {
    return {[](std::int32_t) {}};
  }
};

constexpr std::size_t ring_links = 6;

/// A domain whose first member introduces the others.
struct crowd {
  std::size_t links_opened = 0; ///< at either end
  test::world w;
  std::vector<std::string> names;
  domain_config config;
  std::map<std::string, std::shared_ptr<block_table>> contents;
  std::map<std::string, std::unique_ptr<node>> nodes;
  std::string address_of_n3; ///< that it advertises; empty: its real one

  crowd(std::size_t count, std::uint64_t seed, std::string address = {}) : w(seed), address_of_n3(std::move(address)) {
    for (std::size_t i = 0; i < count; ++i) start("n" + std::to_string(i));
    config.domain = w.key("owner").identity();
    config.version = 1;
    config.auth = auth_mechanism::none;
    config.stack.dissemination.id = {"plumtree", 1, 0};
    config.introducers = {make_introducer(at("n0").core()->advert)};
    for (const auto& name : names) enter(name);
    const auto patience_ms = static_cast<std::uint32_t>(std::max<std::size_t>(60'000, 500 * count));
    for (const auto& name : names) REQUIRE(parts(name).domains->await_members(config.domain, count, patience_ms));
  }

  /// world::start would link the node to all others for good.
  void start(const std::string& name) {
    if (!contents.contains(name)) names.push_back(name);
    auto& content = contents.try_emplace(name, std::make_shared<memory_block_table>()).first->second;
    node_options options{.key = w.key(name), .log = log_level::info};
    options.parts = std::make_shared<part_options>(part_options{.blocks = {.table = content}});
    w.power_on(name, options);
    options.sink = [this](log_level, std::string_view event, const log_fields&) {
      links_opened += event == "link_up" ? 1 : 0;
    };
    options.allow_private = false;
    if (name == "n3" && !address_of_n3.empty()) options.advertise = {address_of_n3};
    auto started = node::start(w.actors(), std::move(options));
    REQUIRE(started);
    nodes[name] = *std::move(started);
  }

  void crash(const std::string& name) {
    w.power_off(name);
    nodes.erase(name);
  }

  node& at(const std::string& name) {
    w.work_for(name);
    return *nodes.at(name);
  }

  node_parts parts(const std::string& name) { return *at(name).parts(); }

  void enter(const std::string& name) { REQUIRE(parts(name).domains->enter({sign(config, w.key("owner"))})); }

  /// Makes a topic at the first of these nodes, in which all of them take part.
  identity keep(const std::string& topic_name, const std::vector<std::string>& keepers) {
    const auto key = w.key(topic_name);
    const auto topic = key.identity();
    REQUIRE(parts(keepers.front()).topics->add(sign(topic_advert{topic, 1, config.domain, topic_name, {}, {}}, key)));
    for (const auto& name : keepers) REQUIRE(parts(name).topics->keep(topic, true));
    for (const auto& name : keepers) REQUIRE(parts(name).topics->await_joined(topic));
    return topic;
  }

  void publish(const std::string& name, const identity& topic) {
    REQUIRE(parts(name).topics->publish(topic, shared_bytes{to_bytes("\x90")}));
  }

  std::size_t links(const std::string& name) {
    const auto peers = at(name).peers();
    return static_cast<std::size_t>(std::ranges::count_if(*peers, &peer_info::connected));
  }

  std::size_t online(const std::string& name) {
    const auto members = parts(name).domains->members(config.domain);
    return static_cast<std::size_t>(std::ranges::count_if(*members, &domain_member::online));
  }

  std::uint64_t delivered(const std::string& name, const identity& topic) {
    return parts(name).topics->report(topic)->info.multicast.delivered;
  }

  std::uint64_t messages_sent() {
    std::uint64_t sum = 0;
    for (const auto& name : names) sum += at(name).core()->services->counters.sent.value;
    return sum;
  }

  bool has(const std::string& name, const std::string& key) {
    return parts(name).domains->get(config.domain, key).has_value();
  }
};

} // namespace

TEST_CASE("a member of a large domain keeps few links, hears of everything, and is quiet when nothing happens") {
  crowd c{20, 1};
  std::vector<identity> topics;
  for (const auto* name : {"a", "b"}) topics.push_back(c.keep(name, c.names));
  const auto far_apart = c.keep("two", {"n7", "n13"});
  c.w.run_for(40'000);

  REQUIRE(c.parts("n9").domains->write(c.config.domain, {"key", "value"}, 1000));
  for (const auto& topic : topics) c.publish("n5", topic);
  c.publish("n7", far_apart);
  c.w.run_for(3000);
  CHECK(c.delivered("n13", far_apart) == 1);
  for (const auto& name : c.names) {
    CAPTURE(name);
    CHECK(c.has(name, "key"));
    CHECK(c.online(name) == 20);
    for (const auto& topic : topics) CHECK(c.delivered(name, topic) == 1);
    if (name != "n0") CHECK(c.links(name) <= ring_links + 5); // visits, and the other node of the small topic
  }
  // The introducer also stores the domain's advert at other nodes now and then.
  bool has_few = false;
  for (int i = 0; i < 24 && !has_few; ++i) {
    c.w.run_for(5000);
    has_few = c.links("n0") <= ring_links + 2;
  }
  CHECK(has_few);

  c.w.run_for(30'000);
  const auto before = c.messages_sent();
  c.w.run_for(120'000);
  CHECK((c.messages_sent() - before) / c.names.size() < 50); // pings of the topics alone would be 800

  // Links to neighbours stay, however quiet they are. Only visits open new ones.
  c.w.run_for(900'000); // until each node has made its hourly search for the nodes near it
  const auto links_before = c.links_opened;
  REQUIRE(links_before > 0);
  c.w.run_for(600'000);
  CHECK((c.links_opened - links_before) / c.names.size() < 12);
}

TEST_CASE("a crowd that joins at once gets an event, and keeps few links") {
  const auto* wanted = std::getenv("HANSE_SCALE_MEMBERS");
  crowd c{wanted ? std::stoul(wanted) : 40, 2};
  const auto topic = c.keep("news", c.names);
  c.publish(c.names.back(), topic);
  c.w.run_for(30'000);
  for (const auto& name : c.names) {
    CAPTURE(name);
    CHECK(c.delivered(name, topic) == 1);
    if (name != "n0") CHECK(c.links(name) <= 20);
  }
  for (const auto& name : c.names) c.crash(name); // clean stops would be news for all others
}

TEST_CASE("all members learn that a distant one is away, and that it is back") {
  crowd c{12, 2};
  const auto engine = c.at("n3").spawn_engine<idle_actor, idle_engine>({});
  REQUIRE(engine);
  const auto sees_engine = [&](const std::string& name) {
    const auto all = c.at(name).engines();
    return std::ranges::any_of(*all, &engine_info::is_present);
  };
  c.w.run_for(40'000);
  for (const auto& name : c.names) CHECK(sees_engine(name));

  c.crash("n3");
  c.w.run_for(20'000);
  for (const auto& name : c.names) {
    if (name == "n3") continue;
    CAPTURE(name);
    CHECK(c.online(name) == 11);
    CHECK_FALSE(sees_engine(name));
  }

  c.start("n3");
  c.w.run_for(5000);
  for (const auto& name : c.names) CHECK(c.online(name) == 12);
}

TEST_CASE("every member can call one that listens behind a NAT") {
  for (const auto* address : {"mem://nowhere", "tls://192.168.0.3:4000"}) { // a dial fails, or is not even allowed
    CAPTURE(address);
    crowd c{16, 3, address};
    const auto engine = c.at("n3").spawn_engine<idle_actor, idle_engine>({});
    REQUIRE(engine);
    c.w.run_for(120'000);
    REQUIRE(c.links("n3") < 12);
    for (const auto& name : c.names) {
      CAPTURE(name);
      const auto began_ms = c.w.now_ms();
      CHECK(c.w.ask<void>(c.at(name).remote<idle_actor>(engine->id), std::int32_t{1}));
      CHECK(c.w.now_ms() - began_ms < 3000);
    }
  }
}

TEST_CASE("the survivors find each other when three quarters of the members and the introducer die") {
  crowd c{16, 3};
  const auto topic = c.keep("news", c.names);
  c.w.run_for(30'000);
  for (std::size_t i = 0; i < 12; ++i) c.crash(c.names[i]);
  c.publish("n12", topic);
  REQUIRE(c.parts("n13").domains->write(c.config.domain, {"key", "value"}, 1000));
  c.w.run_for(60'000);
  for (std::size_t i = 12; i < 16; ++i) {
    CAPTURE(i);
    CHECK(c.online(c.names[i]) == 4);
    CHECK(c.delivered(c.names[i], topic) == 1);
    CHECK(c.has(c.names[i], "key"));
  }
}

TEST_CASE("the halves of a long partition exchange their values and events when it ends") {
  crowd c{14, 4};
  const auto topic = c.keep("news", c.names);
  c.w.network().partition({c.names.begin(), c.names.begin() + 7}, {c.names.begin() + 7, c.names.end()}, false,
                          c.w.now_ms());
  c.w.run_for(60'000);
  for (const auto* name : {"n2", "n12"}) {
    CHECK(c.online(name) == 7);
    c.publish(name, topic);
    REQUIRE(c.parts(name).domains->write(c.config.domain, {name, "value"}, 1000));
  }
  c.w.run_for(120'000);
  c.w.heal();
  c.w.run_for(40'000);
  for (const auto& name : c.names) {
    CAPTURE(name);
    CHECK(c.online(name) == 14);
    CHECK(c.delivered(name, topic) == 2);
    CHECK((c.has(name, "n2") && c.has(name, "n12")));
  }
}

TEST_CASE("after random crashes and partitions, the overlay is whole and small again") {
  const char* wanted = std::getenv("HANSE_SCALE_SEEDS");
  for (std::uint64_t seed = 1; seed <= (wanted ? std::strtoull(wanted, nullptr, 10) : 1); ++seed) {
    CAPTURE(seed);
    crowd c{12, seed};
    const auto topic = c.keep("news", c.names);
    for (int round = 0; round < 4; ++round) {
      const auto any = [&] { return c.names[c.w.random().below(c.names.size())]; };
      const std::set<std::string> crashed{any(), any()};
      c.w.cut_off(any());
      for (const auto& name : crashed) c.crash(name);
      c.w.run_for(c.w.random().below(30'000));
      for (const auto& name : crashed) c.start(name);
      if (c.w.random().below(2) == 0) c.w.heal();
    }
    c.w.heal();
    c.w.run_for(45'000);
    c.publish("n4", topic);
    REQUIRE(c.parts("n8").domains->write(c.config.domain, {"key", "value"}, 20'000));
    c.w.run_for(5000);
    std::size_t links = 0;
    for (const auto& name : c.names) {
      CAPTURE(name);
      CHECK(c.online(name) == 12);
      CHECK(c.delivered(name, topic) == 1);
      CHECK(c.has(name, "key"));
      links += c.links(name);
    }
    CHECK(links <= (ring_links + 2) * c.names.size());
  }
}

TEST_CASE("a node that is still joining lets its callers wait, and leaves none of them in doubt") {
  crowd c{2, 5};
  const auto domain = c.config.domain, member = c.w.key("n1").identity();
  REQUIRE(c.parts("n1").domains->write(domain, {"key", "value"}, 1000));
  c.w.run_for(2000);
  c.start("late");
  c.w.cut_off("late");
  c.enter("late");
  auto& late = *c.parts("late").domains;
  CHECK(late.get(domain, "key").code() == errc::timed_out);
  CHECK(late.keys({domain}).code() == errc::timed_out);
  CHECK(late.put(domain, "other", {}).code() == errc::timed_out);
  CHECK(late.expel(domain, member).code() == errc::timed_out);
  const auto nothing = late.changes({domain});
  REQUIRE(nothing);
  CHECK(nothing->changes.empty());

  c.w.heal();
  REQUIRE(late.await_members(domain, 3, 120'000));
  const auto all = late.changes({domain, {}, nothing->next});
  REQUIRE(all);
  REQUIRE(all->changes.size() == 1);
  CHECK(all->changes.front().key == "key");

  for (const auto* name : {"reader", "writer"}) c.start(name);
  c.enter("reader");
  CHECK(c.has("reader", "key"));
  c.enter("writer");
  CHECK(c.parts("writer").domains->put(domain, "other", to_bytes("value")));
}

TEST_CASE("a write right after entering waits until the node is a member, also when it comes back") {
  crowd c{2, 5};
  c.start("late");
  auto& late = *c.parts("late").domains;
  for (const auto* key : {"first time", "second time"}) {
    c.enter("late");
    CHECK(late.write(c.config.domain, {key, "early"}, 0).code() == errc::timed_out);
    const auto written = late.write(c.config.domain, {key, "value"}, 20'000);
    CHECK_MESSAGE(written.has_value(), (written ? "" : to_string(written.error())));
    c.w.run_for(2000);
    CHECK(c.has("n1", key));
    REQUIRE(late.leave(c.config.domain));
    c.w.run_for(15'000);
    CHECK(late.write(c.config.domain, {key, "value"}, 20'000).code() == errc::not_found);
  }
}

TEST_CASE("idle topics of a small domain cost few messages and fewer signatures, and still carry the next event") {
  constexpr std::uint64_t topic_count = 30;
  crowd c{3, 1};
  std::vector<identity> topics;
  for (std::uint64_t i = 0; i < topic_count; ++i) topics.push_back(c.keep("t" + std::to_string(i), c.names));
  for (const auto& topic : topics) c.publish("n0", topic);
  c.w.run_for(20 * 60'000);
  const auto signatures = [&c] { return c.at("n1").core()->services->counters.batches_sent.value.load(); };
  const auto messages_before = c.messages_sent(), signatures_before = signatures();
  c.w.run_for(10 * 60'000);
  CHECK(c.messages_sent() - messages_before < topic_count * 3 * 10 * 4); // four a minute for each topic and node
  CHECK(signatures() - signatures_before < 10 * 60);
  c.publish("n2", topics.front());
  c.w.run_for(1000);
  for (const auto& name : c.names) CHECK(c.delivered(name, topics.front()) == 2);
}

TEST_CASE("the first import of a sync file costs traffic in proportion to its topics") {
  const auto bytes_of_import = [](std::size_t topic_count) {
    crowd c{3, 1};
    std::vector<identity> topics;
    for (std::size_t i = 0; i < topic_count; ++i) topics.push_back(c.keep("t" + std::to_string(i), c.names));
    c.w.run_for(5000);
    c.w.network().partition({"n2"}, {"n0", "n1"}, false, c.w.now_ms());
    for (const auto& topic : topics) c.publish("n2", topic);
    bytes file;
    REQUIRE(write_news(c.parts("n2"), {c.config.domain}, [&file](byte_view part) {
      append(file, part);
      return ok();
    }));
    c.w.run_for(60'000);
    const auto sent = [&c] {
      return c.at("n0").core()->services->counters.bytes_sent.value +
             c.at("n1").core()->services->counters.bytes_sent.value;
    };
    const auto before = sent();
    REQUIRE(
        read_news(c.parts("n0"), [rest = byte_view{file}](std::span<std::byte> out) mutable -> expected<std::size_t> {
          const auto size = std::min(out.size(), rest.size());
          std::ranges::copy(rest.first(size), out.begin());
          rest = rest.subspan(size);
          return size;
        }));
    c.w.run_for(10'000);
    for (const auto& topic : topics) REQUIRE(c.parts("n1").topics->report(topic)->archive->events == 1);
    return sent() - before;
  };
  const auto few = bytes_of_import(10), many = bytes_of_import(100);
  MESSAGE(few, " bytes for 10 topics, and ", many, " for 100");
  CHECK(many < 13 * few);
}
