// A replicated log and a replicated map, with an engine for each at every node. Entries travel as events of a topic.
//
// Log: replicas sort entries in the same way, and an entry stands after all that its writer had seen. So all replicas
// have the same log as soon as they have the same entries. Until then, a late entry may still appear before others.
// Map: the last write in this order wins. Writes never wait for other nodes, also while the network is split.
//
// For a log that never changes behind a reader's back, see cordial_miners.cpp. Writers are trusted not to use absurdly
// high clocks.
#include <hanse/hanse.hpp>
#include <hanse/test/world.hpp>

#include <ranges>

/// The events of a topic.
struct entries {
  static constexpr auto protocol = "replica-entry/1.0";
  void entry(std::string key, std::string value, std::uint64_t clock); ///< the key is empty in a log
  HANSE_METHODS(entry)
};

/// Sorts entries: by the writer's clock, and concurrent ones by their publisher.
using place = std::pair<std::uint64_t, hanse::identity>;

/// Publishes entries with a clock above all that it has seen (Lamport, "Time, clocks, and the ordering of events").
struct entry_topic {
  /// Gives a replica the latest 1024 entries of a topic in the domain "lab", and all new ones.
  hanse::task<hanse::expected<hanse::unit>> subscribe(hanse::engine_context context, std::string name, auto& replica) {
    HANSE_CO_TRY(const hanse::async_domain lab, co_await context.domain("lab"));
    topic = lab.topic<entries>(name);
    HANSE_CO_CHECK(co_await topic->subscribe(replica, {.history = 1024}));
    co_return hanse::ok();
  }
  void publish(const std::string& key, const std::string& value) {
    topic->publish<&entries::entry>(key, value, ++clock);
  }
  place arrived(std::uint64_t time) {
    clock = std::max(clock, time);
    return {time, hanse::caller().id};
  }

  std::optional<hanse::async_topic<entries>> topic;
  std::uint64_t clock = 0;
};

class log_replica {
public:
  static constexpr auto protocol = "log/1.0";

  explicit log_replica(const hanse::engine_context& context) { context.start(topic_.subscribe(context, "log", *this)); }

  void append(const std::string& text) { topic_.publish({}, text); }
  std::vector<std::string> read() const { return log_ | std::views::values | std::ranges::to<std::vector>(); }
  void entry(const std::string&, const std::string& text, std::uint64_t time) {
    log_.emplace(topic_.arrived(time), text);
  }
  HANSE_METHODS(append, read, entry)
  HANSE_EVENTS(entry)

private:
  entry_topic topic_;
  std::set<std::pair<place, std::string>> log_;
};

class map_replica {
public:
  static constexpr auto protocol = "map/1.0";

  explicit map_replica(const hanse::engine_context& context) { context.start(topic_.subscribe(context, "map", *this)); }

  void put(const std::string& key, const std::string& value) { topic_.publish(key, value); }
  hanse::expected<std::string> get(const std::string& key) const {
    if (!map_.contains(key)) return hanse::error{hanse::errc::not_found, key};
    return map_.at(key).second;
  }
  void entry(const std::string& key, const std::string& value, std::uint64_t time) {
    map_[key] = std::max(map_[key], std::pair{topic_.arrived(time), value});
  }
  HANSE_METHODS(put, get, entry)
  HANSE_EVENTS(entry)

private:
  entry_topic topic_;
  std::map<std::string, std::pair<place, std::string>> map_;
};

/// Two nodes write while the network splits. The third one crashes and starts again without its entries.
void replicas_agree(hanse::test::world& w) {
  const std::vector<std::string> names{"one", "two", "three"};
  std::map<std::string, hanse::remote<log_replica>> logs;
  std::map<std::string, hanse::remote<map_replica>> maps;
  for (const auto& name : names)
    w.start(name, [&, name](hanse::node& node) {
      const auto log = node.spawn_engine<log_replica>({});
      const auto map = node.spawn_engine<map_replica>({});
      w.expect(log && map, "replicas start");
      logs[name] = log->handle;
      maps[name] = map->handle;
    });
  w.domain("lab", names);

  std::map<std::string, std::vector<std::string>> seen; // before each entry, by its writer
  for (int i = 0; i < 20; ++i)
    w.after(w.random().below(20'000), [&, i] {
      const auto& writer = names[i % 2];
      const auto text = writer + ' ' + std::to_string(i);
      seen[text] = *w.ask(logs[writer].read());
      w.call(logs[writer].append(text));
      w.call(maps[writer].put("key " + std::to_string(i % 3), text));
    });
  w.after(w.random().below(10'000), [&] { w.crash("three"); });
  w.after(15'000, [&] { w.restart("three"); });
  w.run_with({.partitions = 3}, 20'000);
  w.run_for(60'000);

  const auto log = *w.ask(logs["one"].read());
  w.expect(log.size() == 20, "no entry is lost");
  for (auto entry = log.begin(); entry != log.end(); ++entry)
    for (const auto& earlier : seen[*entry])
      w.expect(std::find(log.begin(), entry, earlier) != entry, "an entry stands after all that its writer had seen");
  for (const auto& name : names) {
    w.expect(*w.ask(logs[name].read()) == log, "all logs are equal");
    for (const std::string key : {"key 0", "key 1", "key 2"}) {
      const auto first = w.ask(maps["one"].get(key)), own = w.ask(maps[name].get(key));
      w.expect(first && own && *first == *own, "all maps are equal");
    }
  }
}

int main() {
  return hanse::test::search(replicas_agree, {.seeds = 10});
}
