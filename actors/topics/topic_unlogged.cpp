// The events that this node has published outside of a log. A node that is out of touch with a member cannot
// tell whether a topic is kept, and publishers of a topic without a replica must not wait. See topic_shell.hpp.
#include "hanse/actors/topics/ended_chains.hpp"
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

bytes unlogged_key(const identity& topic, const chain_key& chain) {
  return internal::encode_array(topic, chain.publisher, chain.epoch);
}

record parcel_record(const identity& topic, std::uint64_t number, byte_view wire) {
  return {std::string{topic_parcel_table}, internal::encode_array(topic, number), to_bytes(wire)};
}

} // namespace

void topic_shell::unlogged::restore(const std::vector<record>& rows, const std::vector<record>& parcels) {
  for (const auto& row : rows) {
    identity topic;
    chain_key chain;
    last_event last;
    msgpack_reader key{row.key}, value{row.value};
    internal::read_array(key, topic, chain.publisher, chain.epoch);
    internal::read_array(value, last.seq, last.published_ms);
    if (const auto done = key.good() ? value.finish() : key.finish(); done)
      saved_[topic][chain] = last;
    else
      shell_.refuse("topic_not_restored", {}, done.error());
  }
  for (const auto& row : parcels) {
    identity topic;
    std::uint64_t number = 0;
    msgpack_reader key{row.key};
    internal::read_array(key, topic, number);
    if (const auto done = key.finish(); !done) {
      shell_.refuse("topic_not_restored", {}, done.error());
      continue;
    }
    parcels_[topic].by_number[number] = shared_bytes{bytes{row.value}};
    parcels_[topic].size_bytes += row.value.size();
  }
}

void topic_shell::unlogged::flush() {
  const auto now = shell_.now();
  if (!unsaved_.empty() && now >= save_ms_) save();
  is_survey_due_ = !saved_.empty() && now < survey_ms_;
  if (saved_.empty() || is_survey_due_) return;
  survey_ms_ = now + topic_idle_survey_ms;
  std::vector<identity> unkept;
  for (const auto& [topic, chains] : saved_)
    if (is_known_unkept(topic)) unkept.push_back(topic);
  for (const auto& topic : unkept) forget(topic);
}

time_ms topic_shell::unlogged::next_timer() const noexcept {
  return std::min(unsaved_.empty() ? UINT64_MAX : save_ms_, is_survey_due_ ? survey_ms_ : UINT64_MAX);
}

bool topic_shell::unlogged::is_known_unkept(const identity& topic) const {
  const auto& machine = shell_.machine();
  const auto* advert = machine.find(topic);
  if (!advert || shell_.logs_->find(topic) || std::ranges::any_of(machine.keepings(topic), &topic_keeping::keeps))
    return false;
  time_ms since_ms = 0;
  for (const auto& [chain, last] : saved_.at(topic)) since_ms = std::max(since_ms, last.noted_ms);
  return machine.agreement_on_keepers(advert->value.domain, since_ms) == keeper_agreement::all;
}

/// A split shows only after a while, so an event stays in doubt even if all members seem to be in touch.
void topic_shell::unlogged::save() {
  const auto& machine = shell_.machine();
  const auto now = shell_.now();
  save_ms_ = now + topic_unlogged_pause_ms;
  if (now >= tops_ms_) { // as rarely as possible, but before an entry is erased
    tops_ms_ = now + topic_unlogged_doubt_ms;
    for (const auto& [key, published_ms] : unsaved_) note_top(key.first, key.second, published_ms);
  }
  std::erase_if(unsaved_, [&](const auto& entry) {
    const auto& [topic, publisher] = entry.first;
    const auto published_ms = entry.second;
    const auto* advert = machine.find(topic);
    if (!advert || !machine.may_miss_keepers(advert->value.domain))
      return now >= published_ms + topic_unlogged_doubt_ms;
    save_progress(topic, publisher, published_ms);
    return true;
  });
}

void topic_shell::unlogged::note_top(const identity& topic, const identity& publisher, time_ms published_ms) {
  const auto progress = shell_.machine().progress_of(topic, publisher);
  shell_.ended_chains_->note_top(topic, {{publisher, progress.epoch}, progress.published}, published_ms);
}

void topic_shell::unlogged::save_progress(const identity& topic, const identity& publisher, time_ms published_ms) {
  note_top(topic, publisher, published_ms);
  if (const auto progress = shell_.machine().progress_of(topic, publisher); progress.published != 0)
    save_chain(topic, {publisher, progress.epoch}, {progress.published, published_ms, shell_.now()});
}

void topic_shell::unlogged::save_all_events() {
  save();
  std::set<identity> in_doubt;
  for (const auto& [key, published_ms] : unsaved_) in_doubt.insert(key.first);
  for (const auto& [topic, chains] : saved_) in_doubt.insert(topic);
  for (const auto& topic : in_doubt) save_events(topic);
}

/// The stored parcels stay in memory, too. So a topic has at most twice the bytes that its multicast may hold.
void topic_shell::unlogged::save_events(const identity& topic) {
  const auto& machine = shell_.machine();
  const auto* advert = machine.find(topic);
  const auto domain = advert ? shell_.settings_.find(advert->value.domain) : shell_.settings_.end();
  const bool has_others = domain != shell_.settings_.end() && domain->second.members > 1;
  if (!shell_.memory_.outlives_node || shell_.logs_->find(topic)) return;
  for (auto i = unsaved_.lower_bound({topic, {}}); i != unsaved_.end() && i->first.first == topic;
       i = unsaved_.erase(i)) {
    if (has_others)
      save_progress(topic, i->first.second, i->second);
    else
      note_top(topic, i->first.second, i->second);
  }
  if (!has_others || !contains(topic)) return;
  auto& [parcels, size_bytes] = parcels_[topic];
  std::vector<record> records;
  const event_parcel* last = nullptr;
  for (const auto& d : unstored_events(topic)) {
    if (std::exchange(last, d.where.parcel.get()) == d.where.parcel.get()) continue;
    const auto number = parcels.empty() ? 0 : parcels.rbegin()->first + 1;
    records.push_back(parcel_record(topic, number, (parcels[number] = last->wire).view()));
    size_bytes += last->wire.size();
  }
  while (size_bytes > 2 * shell_.core_->services->capacity().kept_event_bytes.size()) {
    const auto oldest = parcels.extract(parcels.begin());
    size_bytes -= oldest.mapped().size();
    records.push_back(parcel_record(topic, oldest.key(), {}));
  }
  shell_.write(std::move(records));
}

/// Returns the events of this node's open chains that the multicast has and the disk lacks, and counts them as stored.
/// It reads only as many of the latest events as that takes.
std::vector<multicast_deliver> topic_shell::unlogged::unstored_events(const identity& topic) {
  const auto& machine = shell_.machine();
  std::map<chain_key, std::uint64_t> stored;
  std::uint64_t wanted = 0;
  for (auto& [chain, last] : saved_.at(topic)) {
    const auto progress = machine.progress_of(topic, chain.publisher);
    if (progress.epoch != chain.epoch) continue;
    wanted += progress.published - last.stored;
    stored[chain] = std::exchange(last.stored, progress.published);
  }
  const auto is_unwanted = [&stored](const multicast_deliver& d) {
    return !stored.contains(d.event.chain) || d.event.seq <= stored.at(d.event.chain);
  };
  for (auto count = wanted;; count *= 2) {
    auto events = machine.stored_events(topic, count);
    const bool has_all = events.size() < count;
    std::erase_if(events, is_unwanted);
    if (has_all || events.size() >= wanted) return events;
  }
}

void topic_shell::unlogged::save_chain(const identity& topic, const chain_key& chain, last_event last) {
  auto& chains = saved_[topic];
  if (!chains.contains(chain) && chains.size() >= topic_unlogged_chains_max) {
    const auto oldest = internal::most_crowded(chains).first;
    shell_.core_->services->log(
        log_level::warning, "unlogged_events_forgotten",
        {{"topic", to_short_string(topic)},
         {"publisher", to_short_string(oldest->first.publisher)},
         {"events", std::to_string(oldest->second.seq)},
         {"reason", "this node has published in too many chains while a member was out of touch; "
                    "if that member keeps the topic, its subscribers get no gap for these events"}});
    shell_.write(topic_unlogged_table, unlogged_key(topic, oldest->first), {});
    chains.erase(oldest);
  }
  last.stored = chains[chain].stored;
  chains[chain] = last;
  shell_.write(topic_unlogged_table, unlogged_key(topic, chain), internal::encode_array(last.seq, last.published_ms));
  shell_.logs_->review_later(topic);
}

std::vector<internal::entry_ptr> topic_shell::unlogged::gaps_of(const identity& topic) const {
  std::vector<internal::entry_ptr> gaps;
  for (const auto& [chain, last] : saved_.at(topic))
    gaps.push_back(internal::gap_entry({chain, 1, last.seq}, gap_reason::lost, last.published_ms));
  return gaps;
}

/// Leaves out what the disk has damaged, which then becomes a gap.
std::vector<multicast_deliver> topic_shell::unlogged::events_of(const identity& topic) const {
  std::vector<multicast_deliver> events;
  const auto stored = parcels_.find(topic);
  if (stored == parcels_.end()) return events;
  for (const auto& [number, wire] : stored->second.by_number) {
    auto read = read_parcel(wire);
    if (!read) continue;
    const auto parcel = std::make_shared<const event_parcel>(*std::move(read));
    for (std::uint32_t i = 0; i < parcel->events.size(); ++i)
      if (auto e = decode_event(parcel->wire.slice(parcel->events[i])); e && e->mode != event_mode::unreliable)
        events.push_back({*std::move(e), parcel->ids[i], {parcel, i}});
  }
  return events;
}

void topic_shell::unlogged::forget(const identity& topic) {
  if (const auto parcels = parcels_.extract(topic)) {
    std::vector<record> records;
    for (const auto& [number, wire] : parcels.mapped().by_number) records.push_back(parcel_record(topic, number, {}));
    shell_.write(std::move(records));
  }
  const auto chains = saved_.extract(topic);
  if (!chains) return;
  for (const auto& [chain, last] : chains.mapped()) shell_.write(topic_unlogged_table, unlogged_key(topic, chain), {});
}

} // namespace hanse
