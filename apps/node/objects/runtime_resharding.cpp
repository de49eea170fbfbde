// The control command that moves keys between engines.
#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/actors/object_data.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/text/json/json_members.hpp"

#include <thread>

namespace hanse::app {

using nlohmann::json;

namespace {

/// The engines will trust each other, so a plain name must not find one of another node.
expected<std::vector<identity>> sharing_engines(const node_parts& n, const std::vector<std::string>& names) {
  std::vector<identity> engines;
  for (const auto& name : names) {
    if (is_identity_text(name) || name.find('/') != name.npos) {
      HANSE_TRY(engines.emplace_back(), resolve(n, name));
      continue;
    }
    const auto local = local_engine(*n.node, name);
    if (!local)
      return error{local.code(), "no engine " + name + " runs on this node; name others as NODE/ENGINE or by identity"};
    engines.push_back(local->id);
  }
  return engines;
}

control_result describe_resharding(node& host, const engine_entry& e) {
  HANSE_TRY(const auto p, progress_of_spread(host, e.id));
  if (!p.has_begun) HANSE_CHECK(internal::check_siblings(host, e.id));
  auto answer = HANSE_MEMBERS(p, from, to, waits_for, open_questions);
  const auto* stage = p.to.empty() ? "none" : p.is_finished ? "finished" : p.has_begun ? "moving" : "waiting";
  answer.update({{"name", e.name}, {"identity", e.id}, {"stage", stage}, {"keys", json::array()}});
  const bool has_retired = p.is_finished && std::ranges::count(p.to, e.id) == 0;
  answer["holds_messages"] = has_retired && holds_messages(host, e.id);
  for (const auto& k : p.keys) answer["keys"].push_back(HANSE_MEMBERS(k, key, at, to, has_two_objects));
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

control_result engine_spread(const node_parts& n, control_request& r) {
  const auto shown = r.in.text("engine");
  const auto from_names = r.in.texts("from"), to_names = r.in.texts("to"), lost_names = r.in.texts("lost");
  if (shown.empty() == (from_names.empty() && to_names.empty()))
    r.in.problem("engine", "give either this, or from and to");
  HANSE_CHECK(r.check());
  auto& host = *n.node;
  HANSE_TRY(const auto from, sharing_engines(n, from_names));
  HANSE_TRY(const auto to, sharing_engines(n, to_names));
  HANSE_TRY(const auto lost, sharing_engines(n, lost_names));
  std::set<identity> all{from.begin(), from.end()};
  all.insert(to.begin(), to.end());
  json answer{{"engines", json::array()}, {"elsewhere", json::array()}};
  std::vector<engine_entry> here;
  if (!shown.empty()) {
    HANSE_TRY(here.emplace_back(), local_durable_engine(host, shown));
  }
  for (const auto& id : all) {
    auto e = local_durable_engine(host, to_string(id));
    if (!e && e.code() != errc::not_found) return e.error();
    if (!e && std::ranges::count(lost, id) == 0) answer["elsewhere"].push_back(id);
    if (e) here.push_back(*std::move(e));
  }
  if (here.empty()) return error{errc::not_found, "none of these engines runs on this node; see `hanse engines`"};
  if (shown.empty()) {
    for (const auto step : {check_spread, spread_keys})
      for (const auto& e : here)
        if (const auto taken = step(host, e.id, {from, to, lost}); !taken)
          return error{taken.code(), e.name + ": " + taken.error().detail};
    await_greetings(host, here);
  }
  for (const auto& e : here) {
    HANSE_TRY(auto progress, describe_resharding(host, e));
    answer["engines"].push_back(std::move(progress));
  }
  return answer;
}

} // namespace

command_table spread_commands(const node_parts& n) {
  return {{"engine_spread", command_of(engine_spread, n)}};
}

} // namespace hanse::app
