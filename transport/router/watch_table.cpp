#include "hanse/transport/router/watch_table.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// The bodies of `hanse.monitor/1.0` are tells between two nodes:
//
//   body                                  meaning
//   ["watch", engine]                     asks the node of an engine to report when the engine ends
//   ["unwatch", engine]                   ends that
//   ["restart", engine]                   the engine runs again after an exception, without its state. If `engine` is
//                                           the sending node, that has taken the receiver for gone
//   ["down", engine, code, reason]        the report, with code uint ≤ 255 as in a fault, and text as bin ≤ 512
//   ["down", engine, code, reason, exit]  the same for a node that advertises `hanse.actors`, with the exit reason as
//                                           an *error* (protocols/wire/call_header.cpp) in bin ≤ 16,384

namespace hanse {

constexpr std::size_t remembered_breaks_max = 4096;

bytes encode(const monitor_message& m) {
  if (m.has_restarted) return internal::encode_array("restart", m.engine);
  if (m.down == errc::none) return internal::encode_array(m.unwatch ? "unwatch" : "watch", m.engine);
  const auto why = std::string_view{m.why}.substr(0, fault_detail_size_max); // may be cut within a character
  if (m.exit_reason.empty()) return internal::encode_array("down", m.engine, m.down, as_byte_view(why));
  return internal::encode_array("down", m.engine, m.down, as_byte_view(why), byte_view{m.exit_reason});
}

expected<monitor_message> decode_monitor_message(byte_view body) {
  msgpack_reader in{body};
  monitor_message m;
  const auto count = in.array(5);
  const auto what = in.text(8);
  const auto engine = identity::decode(in.blob_exactly(identity::size_bytes));
  if (count >= 4) {
    const auto code = static_cast<std::uint8_t>(in.unsigned_integer(UINT8_MAX));
    m.down = is_known_errc(code) && code != 0 ? static_cast<errc>(code) : errc::engine_down;
    m.why = as_text(in.blob(fault_detail_size_max));
    if (count == 5) m.exit_reason = to_bytes(in.blob(exit_reason_size_max));
  }
  HANSE_CHECK(in.finish());
  if (!engine) return engine.error();
  m.unwatch = what == "unwatch";
  m.has_restarted = what == "restart";
  if (count >= 4 ? what != "down" : what != "watch" && !m.unwatch && !m.has_restarted) return errc::schema_mismatch;
  m.engine = *engine;
  return m;
}

bool watch_table::watch(const identity& engine) {
  if (!watched_.contains(engine) && watched_max_.is_reached_by(watched_.size())) return false;
  watched_.try_emplace(engine);
  if (let_go_.erase(engine) == 0) return true;
  first_links_.erase(engine); // a restart since the last handle has cost the new one nothing
  versions_.erase(engine);
  return true;
}

void watch_table::unwatch(const identity& engine) {
  watched_.erase(engine);
  first_links_.erase(engine);
  versions_.erase(engine);
  let_go_.erase(engine);
}

void watch_table::release_handle(const identity& engine, time_ms now) {
  if (watched_.contains(engine)) let_go_[engine] = now + watch_linger_ms;
}

std::vector<std::pair<identity, identity>> watch_table::take_released(time_ms now) {
  std::vector<std::pair<identity, identity>> over;
  for (const auto& [engine, at] : let_go_)
    if (now >= at) over.emplace_back(engine, watched_.at(engine));
  for (const auto& [engine, node] : over) unwatch(engine);
  return over;
}

bool watch_table::is_placed(const identity& engine, const identity& node) const {
  const auto i = watched_.find(engine);
  return i != watched_.end() && i->second == node;
}

std::vector<identity> watch_table::watched_at(const identity& node) const {
  std::vector<identity> engines;
  for (const auto& [engine, host] : watched_)
    if (host == node) engines.push_back(engine);
  return engines;
}

std::vector<identity> watch_table::take_lost_nodes(time_ms now) {
  std::vector<identity> gone;
  for (const auto& [node, since] : lost_)
    if (now >= since + down_after_ms) gone.push_back(node);
  for (const auto& node : gone) {
    lost_.erase(node);
    const auto watched = watched_at(node);
    const auto reached = std::ranges::find_if(watched, [this](const identity& e) { return was_reached(e); });
    if (reached != watched.end()) breaks_.emplace_back(node, first_links_.at(*reached).life);
    if (breaks_.size() > remembered_breaks_max) breaks_.pop_front();
  }
  return gone;
}

bool watch_table::take_break(const identity& node, std::uint64_t life) {
  return std::erase(breaks_, std::pair{node, life}) > 0;
}

void watch_table::forget_breaks(const identity& node) {
  std::erase_if(breaks_, [&node](const auto& known) { return known.first == node; });
}

bool watch_table::add_watcher(const identity& engine, const account& node, time_ms now) {
  renew(engine, now);
  const auto i = watchers_.find(engine);
  if (i != watchers_.end() && i->second.contains(node.node)) return true;
  if (!shares_.take(node.node, 1, node.established)) return false;
  watchers_[engine].insert(node.node);
  return true;
}

void watch_table::remove_watcher(const identity& engine, const identity& node, time_ms now) {
  const auto i = watchers_.find(engine);
  if (i == watchers_.end() || i->second.erase(node) == 0) return;
  shares_.give_back(node);
  if (!i->second.empty()) return;
  watchers_.erase(i);
  if (const auto lease = leases_.find(engine); lease != leases_.end()) lease->second = now + handle_grace_ms;
}

void watch_table::renew(const identity& engine, time_ms now) {
  if (leases_.contains(engine)) lease(engine, now);
}

std::vector<identity> watch_table::take_unwatched(time_ms now) {
  std::vector<identity> unheld;
  std::erase_if(leases_, [&](const auto& lease) {
    if (now < lease.second) return false;
    unheld.push_back(lease.first);
    return true;
  });
  return unheld;
}

std::set<identity> watch_table::watchers_of(const identity& engine) const {
  const auto found = watchers_.find(engine);
  return found == watchers_.end() ? std::set<identity>{} : found->second;
}

std::set<identity> watch_table::take_watchers(const identity& engine) {
  leases_.erase(engine);
  auto found = watchers_.extract(engine);
  if (!found) return {};
  for (const auto& node : found.mapped()) shares_.give_back(node);
  return std::move(found.mapped());
}

void watch_table::hosted(const identity& engine) {
  released_.erase(engine);
  std::erase_if(recent_ends_, [&engine](const auto& end) { return end.down.engine == engine; });
}

void watch_table::ended(monitor_message down, internal::gate rules) {
  if (recent_ends_.size() == recent_ends_max) recent_ends_.pop_front();
  recent_ends_.push_back({std::move(down), std::move(rules)});
}

const watch_table::recent_end* watch_table::find_end(const identity& engine) const {
  const auto known = std::ranges::find(recent_ends_, engine, [](const auto& end) { return end.down.engine; });
  return known != recent_ends_.end() ? &*known : nullptr;
}

monitor_message watch_table::end_of(const identity& engine) const {
  const auto* known = find_end(engine);
  return known ? known->down : monitor_message{engine, errc::engine_down};
}

internal::gate watch_table::gate_of_ended(const identity& engine) const {
  const auto* known = find_end(engine);
  return known ? known->rules : internal::gate{};
}

void watch_table::released(const identity& engine) {
  if (released_.size() < released_max) released_.insert(engine);
}

void watch_table::audit() const {
  if (!internal::is_audit_due(watchers_.size() + let_go_.size())) return;
  std::size_t watchers = 0;
  for (const auto& [engine, nodes] : watchers_) watchers += nodes.size();
  internal::assert_that(watchers == shares_.used(), "each watcher is charged once");
  for (const auto& [engine, at] : let_go_)
    internal::assert_that(watched_.contains(engine), "only a watched engine waits to be unwatched");
}

} // namespace hanse
