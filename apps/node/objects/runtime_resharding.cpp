// The control command that moves keys between engines.
#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/actors/object_data.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/objects/failed_messages.hpp"

#include <thread>

namespace hanse::app {

namespace {

/// The engines will trust each other, so a plain name must not find one of another node.
expected<std::vector<identity>> sharing_engines(const node_parts& n, const std::vector<std::string>& names) {
  std::vector<identity> engines;
  for (const auto& name : names) {
    if (is_identity_text(name) || name.find('/') != name.npos) {
      HANSE_TRY(engines.emplace_back(), app::resolve(n, name));
      continue;
    }
    const auto local = local_engine(*n.node, name);
    if (!local)
      return error{local.code(), "no engine " + name + " runs on this node; name others as NODE/ENGINE or by identity"};
    engines.push_back(local->id);
  }
  return engines;
}

expected<resharding_report> describe_resharding(node& host, const engine_entry& e) {
  HANSE_TRY(const auto p, progress_of_spread(host, e.id));
  if (!p.has_begun) HANSE_CHECK(internal::check_siblings(host, e.id));
  const auto* stage = p.to.empty() ? "none" : p.is_finished ? "finished" : p.has_begun ? "moving" : "waiting";
  resharding_report answer{{e.id, e.name}, stage, p.from, p.to, p.waits_for, {}, p.open_questions};
  const bool has_retired = p.is_finished && std::ranges::count(p.to, e.id) == 0;
  answer.holds_messages = has_retired && holds_messages(host, e.id);
  for (const auto& k : p.keys) answer.keys.push_back({k.key, k.at, k.to, k.has_two_objects});
  return answer;
}

expected<engine_entry> local_durable_engine(node& host, const std::string& name) {
  HANSE_TRY(auto e, local_engine(host, name));
  if (!e.is_durable) return error{errc::bad_value, e.name + " is not durable, so it has no objects"};
  return e;
}

/// Engines that have the same change find that out within a round trip, so the answer can say that they have.
void await_greetings(node& host, const std::vector<engine_entry>& engines) {
  using namespace std::chrono_literals;
  const auto is_waiting = [&host](const engine_entry& e) {
    const auto progress = progress_of_spread(host, e.id, 0);
    return progress && !progress->has_begun;
  };
  for (auto waited = 0ms; waited < 2s && std::ranges::any_of(engines, is_waiting); waited += 20ms)
    std::this_thread::sleep_for(20ms);
}

expected<engine_spread_request::reply> engine_spread(const node_parts& n, const engine_spread_request& r) {
  if (r.engine.empty() == (r.from.empty() && r.to.empty()))
    return error{errc::bad_value, "engine: give either this, or from and to"};
  auto& host = *n.node;
  HANSE_TRY(const auto from, sharing_engines(n, r.from));
  HANSE_TRY(const auto to, sharing_engines(n, r.to));
  HANSE_TRY(const auto lost, sharing_engines(n, r.lost));
  std::set<identity> all{from.begin(), from.end()};
  all.insert(to.begin(), to.end());
  engine_spread_request::reply answer;
  std::vector<engine_entry> here;
  if (!r.engine.empty()) {
    HANSE_TRY(here.emplace_back(), local_durable_engine(host, r.engine));
  }
  for (const auto& id : all) {
    auto e = local_durable_engine(host, to_string(id));
    if (!e && e.code() != errc::not_found) return e.error();
    if (!e && std::ranges::count(lost, id) == 0) answer.elsewhere.push_back(id);
    if (e) here.push_back(*std::move(e));
  }
  if (here.empty()) return error{errc::not_found, "none of these engines runs on this node; see `hanse engines`"};
  if (r.engine.empty()) {
    for (const auto step : {check_spread, spread_keys})
      for (const auto& e : here)
        if (const auto taken = step(host, e.id, {from, to, lost}); !taken)
          return error{taken.code(), e.name + ": " + taken.error().detail};
    await_greetings(host, here);
  }
  for (const auto& e : here) {
    HANSE_TRY(auto progress, describe_resharding(host, e));
    answer.engines.push_back(std::move(progress));
  }
  return answer;
}

} // namespace

command_table spread_commands(const node_parts& n) {
  return {serve<engine_spread_request>(engine_spread, n)};
}

} // namespace hanse::app
