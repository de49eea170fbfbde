// The numbers of events that this node has published outside of a log. A node that is out of touch with a member cannot
// tell whether a topic is kept, and publishers of a topic without a keeper must not wait. See topic_shell.hpp.
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

bytes unlogged_key(const identity& topic, const chain_key& chain) {
  return internal::encode_array(topic, chain.publisher, chain.epoch);
}

} // namespace

void topic_shell::unlogged::restore(const std::vector<record>& rows) {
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
}

/// A split shows only after a while, so an event stays in doubt even if all members seem to be in touch.
void topic_shell::unlogged::save() {
  const auto& machine = shell_.machine();
  const auto now = shell_.now();
  save_ms_ = now + topic_unlogged_pause_ms;
  std::erase_if(unsaved_, [&](const auto& entry) {
    const auto& [topic, publisher] = entry.first;
    const auto published_ms = entry.second;
    const auto* advert = machine.find(topic);
    if (!advert || !machine.may_miss_keepers(advert->value.domain))
      return now >= published_ms + topic_unlogged_doubt_ms;
    if (const auto progress = machine.progress_of(topic, publisher); progress.published != 0)
      save_chain(topic, {publisher, progress.epoch}, {progress.published, published_ms});
    return true;
  });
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

void topic_shell::unlogged::forget(const identity& topic) {
  const auto chains = saved_.extract(topic);
  if (!chains) return;
  for (const auto& [chain, last] : chains.mapped()) shell_.write(topic_unlogged_table, unlogged_key(topic, chain), {});
}

} // namespace hanse
