#include "hanse/domains/storage/bridged_storage.hpp"

#include <algorithm>

namespace hanse {

bridged_storage::bridged_storage(std::unique_ptr<storage_protocol> own, std::unique_ptr<storage_protocol> common)
    : storage_protocol(own->store()), own_(std::move(own)), common_(std::move(common)) {}

// --- members ---

void bridged_storage::set_member(const identity& node, std::uint8_t trust) {
  own_->set_member(node, trust);
  common_->set_member(node, trust);
}

void bridged_storage::drop_member(const identity& node, block_effects& out) {
  natives_.erase(node);
  for (auto* protocol : {own_.get(), common_.get()}) {
    block_effects effects;
    protocol->drop_member(node, effects);
    take_effects(*protocol, std::move(effects), out);
  }
}

void bridged_storage::allow_store(const identity& node, bool allowed) {
  own_->allow_store(node, allowed);
  common_->allow_store(node, allowed);
}

void bridged_storage::peer_up(const identity& node) {
  own_->peer_up(node);
  common_->peer_up(node);
}

void bridged_storage::peer_down(const identity& node, time_ms now, block_effects& out) {
  for (auto* protocol : {own_.get(), common_.get()}) {
    block_effects effects;
    protocol->peer_down(node, now, effects);
    take_effects(*protocol, std::move(effects), out);
  }
}

void bridged_storage::member_refuses(const identity& node, const error& why, time_ms now, block_effects& out) {
  for (auto* protocol : {own_.get(), common_.get()}) {
    block_effects effects;
    protocol->member_refuses(node, why, now, effects);
    take_effects(*protocol, std::move(effects), out);
  }
}

void bridged_storage::set_block_sources(const std::optional<std::set<identity>>& sources) {
  own_->set_block_sources(sources);
  common_->set_block_sources(sources);
}

void bridged_storage::set_tree(const identity& topic, std::vector<identity> neighbours) {
  own_->set_tree(topic, neighbours);
  common_->set_tree(topic, std::move(neighbours));
}

/// Each protocol judges the members that it is used with. Those that speak the own protocol come first.
std::vector<identity> bridged_storage::candidates(time_ms now) {
  auto all = own_->candidates(now);
  std::erase_if(all, [this](const identity& node) { return !natives_.contains(node); });
  for (const auto& node : common_->candidates(now))
    if (!natives_.contains(node)) all.push_back(node);
  return all;
}

// --- blocks ---

expected<unit> bridged_storage::want(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                                     block_effects& out) {
  std::vector<digest> fresh;
  for (const auto& name : names)
    if (++wanted_[name].wishes == 1) fresh.push_back(name);
  block_effects effects;
  auto asked = own_->want(fresh, providers, now, effects);
  if (asked)
    late_.push_back({now + own_storage_lead_ms, std::move(fresh), {providers.begin(), providers.end()}});
  else
    for (const auto& name : names)
      if (--wanted_[name].wishes == 0) wanted_.erase(name);
  take_effects(*own_, std::move(effects), out);
  ask_common(now, out);
  return asked;
}

void bridged_storage::ask_common(time_ms now, block_effects& out) {
  const auto needs_no_search = [this](const digest& name) {
    const auto wanted = wanted_.find(name);
    return wanted == wanted_.end() || wanted->second.common != search::waiting;
  };
  for (; !late_.empty() && (common_leads_ || late_.front().due <= now); late_.pop_front()) {
    auto& next = late_.front();
    std::erase_if(next.names, needs_no_search);
    block_effects effects;
    const auto asked = common_->want(next.names, next.providers, now, effects);
    if (asked)
      for (const auto& name : next.names) wanted_.at(name).common = search::running;
    take_effects(*common_, std::move(effects), out);
    if (asked) continue;
    next.due = now + own_storage_lead_ms; // it wants too many blocks already
    return;
  }
}

void bridged_storage::unwant(const digest& name) {
  if (const auto wanted = wanted_.find(name); wanted != wanted_.end() && --wanted->second.wishes == 0) forget(wanted);
}

void bridged_storage::forget(std::map<digest, wanted_block>::iterator wanted) {
  if (wanted->second.own == search::running) own_->unwant(wanted->first);
  if (wanted->second.common == search::running) common_->unwant(wanted->first);
  wanted_.erase(wanted);
}

std::optional<bytes> bridged_storage::take_recent(const digest& name) {
  auto block = own_->take_recent(name);
  return block ? block : common_->take_recent(name);
}

expected<unit> bridged_storage::push(const identity& to, std::uint64_t token, std::vector<digest> names, time_ms until,
                                     time_ms now, block_effects& out) {
  auto& protocol = protocol_with(to);
  block_effects effects;
  auto sent = protocol.push(to, token, std::move(names), until, now, effects);
  take_effects(protocol, std::move(effects), out);
  return sent;
}

// --- input and effects ---

expected<unit> bridged_storage::receive(const identity& from, byte_view body, time_ms now, block_effects& out) {
  block_effects effects;
  auto done = own_->receive(from, body, now, effects);
  if (done) natives_.insert(from);
  take_effects(*own_, std::move(effects), out);
  return done;
}

expected<unit> bridged_storage::receive_common(const identity& from, byte_view body, time_ms now, block_effects& out) {
  block_effects effects;
  auto done = common_->receive(from, body, now, effects);
  take_effects(*common_, std::move(effects), out);
  return done;
}

void bridged_storage::tick(time_ms now, block_effects& out) {
  ask_common(now, out);
  for (auto* protocol : {own_.get(), common_.get()}) {
    block_effects effects;
    protocol->tick(now, effects);
    take_effects(*protocol, std::move(effects), out);
  }
}

std::optional<time_ms> bridged_storage::next_timer() const {
  auto due = late_.empty() ? std::nullopt : std::optional{late_.front().due};
  for (const auto& at : {own_->next_timer(), common_->next_timer()})
    if (at) due = std::min(due.value_or(*at), *at);
  return due;
}

/// Passes on the effects of one protocol, so that each wanted block ends once.
void bridged_storage::take_effects(const storage_protocol& from, block_effects effects, block_effects& out) {
  const bool is_common = &from == common_.get();
  for (auto& effect : effects) {
    if (auto* message = std::get_if<peer_message>(&effect); message && is_common) {
      common_messages_.push_back(std::move(*message));
      continue;
    }
    const auto* arrived = std::get_if<block_arrived>(&effect);
    const auto* missing = std::get_if<block_missing>(&effect);
    const auto wanted = arrived ? wanted_.find(arrived->name) : missing ? wanted_.find(missing->name) : wanted_.end();
    if (wanted != wanted_.end()) {
      auto& w = wanted->second;
      (is_common ? w.common : w.own) = search::ended;
      if (missing && (is_common ? w.own : w.common) != search::ended) continue;
      if (arrived) common_leads_ = is_common;
      forget(wanted);
    }
    out.push_back(std::move(effect));
  }
}

const storage_stats& bridged_storage::stats() const noexcept {
  using s = storage_stats;
  for (const auto counter : {&s::fetched, &s::unasked, &s::liars, &s::timeouts, &s::searches, &s::forwarded, &s::served,
                             &s::served_bytes, &s::refused, &s::floods, &s::kept, &s::pushes, &s::pushes_again})
    stats_.*counter = own_->stats().*counter + common_->stats().*counter;
  return stats_;
}

} // namespace hanse
