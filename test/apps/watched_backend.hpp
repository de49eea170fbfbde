// A node for tests of watching: what it answers is set by the test. It knows no command that changes anything.
#pragma once

#include "hanse/control/control_server.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/keys.hpp"
#include "kit/temporary_directory.hpp"

#include <doctest/doctest.h>
#include <mutex>

namespace hanse::test {

/// Returns the identity of the node or engine with this name.
inline std::string watched_id(const std::string& name) {
  return to_string(key_pair::from_seed(blake2b_256({as_byte_view(name)}).bytes).identity());
}

struct watched_backend final : app::control_backend {
  using json = nlohmann::json;

  watched_backend() {
    for (const auto* name : {"status", "peers", "engines", "counters", "traces", "trace", "why", "domain_status",
                             "domain_members", "domain_graph", "topic_list", "block_stat"})
      commands[name] = {[this, name](app::control_request& r) -> app::control_result {
        std::lock_guard lock{mutex_};
        asked_ = r.in.problems().document().root();
        const auto i = answers_.find(name);
        if (i == answers_.end()) return error{errc::not_found, name};
        return i->second;
      }};
  }

  /// Replaces answers by command; what is not there is refused. Thread-safe.
  void set(const std::string& command, json answer) {
    std::lock_guard lock{mutex_};
    answers_[command] = std::move(answer);
  }
  json last_request() const {
    std::lock_guard lock{mutex_};
    return asked_;
  }

private:
  mutable std::mutex mutex_;
  std::map<std::string, json> answers_;
  json asked_;
};

/// Behind a control socket, with a domain, a topic, a link and drops.
struct watched_node {
  temporary_directory dir;
  watched_backend backend;
  std::filesystem::path socket = dir / "data/control.sock";
  std::unique_ptr<app::control_server> server;

  explicit watched_node(const std::string& name, const std::string& peer = "other") {
    using json = nlohmann::json;
    backend.set("status", {{"name", name},
                           {"identity", watched_id(name)},
                           {"version", "1"},
                           {"pid", 7},
                           {"uptime_ms", 65'000},
                           {"addresses", {"tls://127.0.0.1:1"}}});
    backend.set("engines", {{"engines",
                             {{{"name", "echo"},
                               {"type", "echo"},
                               {"identity", watched_id("echo")},
                               {"local", true},
                               {"protocols", {"echo/1.0"}}}}}});
    backend.set("domain_status", {{"domains",
                                   {{{"domain", "hk1lab"},
                                     {"name", "lab"},
                                     {"role", "member"},
                                     {"members", 3},
                                     {"blocks", 9},
                                     {"pending", 0},
                                     {"forked", json::array()},
                                     {"state", "aa"}}}}});
    backend.set("domain_members",
                {{"members",
                  {{{"identity", watched_id("a")}, {"name", "a"}, {"level", 1}, {"online", true}},
                   {{"identity", watched_id("b")}, {"name", "b"}, {"level", 9}, {"online", false}}}}});
    set_counters(10, 1000, 2, 0);
    peer_ = peer;
    set_link(100, 5000, 1000);
    auto started = app::control_server::start(socket, backend);
    REQUIRE_MESSAGE(started, to_string(started.error()));
    server = *std::move(started);
  }

  void set_counters(std::uint64_t received, std::uint64_t bytes, std::uint64_t replayed, std::uint64_t delivered) {
    backend.set("counters", {{"drops", {{"replayed", replayed}}},
                             {"messages", {{"sent", 0}, {"received", received}, {"delivered", received}}},
                             {"bytes", {{"sent", 0}, {"received", bytes}}}});
    backend.set("topic_list", {{"topics",
                                {{{"topic", "hk1news"},
                                  {"name", "news"},
                                  {"domain", "hk1lab"},
                                  {"dissemination", "plumtree/1"},
                                  {"nodes", {"hk1a", "hk1b"}},
                                  {"neighbours", {"hk1b"}},
                                  {"eager", {"hk1b"}},
                                  {"tags", nlohmann::json::array()},
                                  {"forked", nlohmann::json::array()},
                                  {"published", 0},
                                  {"delivered", delivered},
                                  {"duplicates", 0},
                                  {"repaired", 0},
                                  {"unauthorised", 0},
                                  {"invalid", 0},
                                  {"pending", 0},
                                  {"lost", 0},
                                  {"joined", true}}}}});
  }

  void set_link(std::uint64_t messages, std::uint64_t bytes, std::uint64_t measured_ms) {
    backend.set("peers", {{"peers",
                           {{{"identity", watched_id(peer_)},
                             {"name", peer_},
                             {"connected", true},
                             {"rtt_us", 2500},
                             {"loss", nullptr},
                             {"transport", "tls"},
                             {"messages_received", messages},
                             {"messages_sent", 0},
                             {"received", bytes},
                             {"sent", 0},
                             {"queued", 3},
                             {"measured_ms", measured_ms}}}}});
  }

private:
  std::string peer_;
};

} // namespace hanse::test
