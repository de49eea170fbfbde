// See ended_chains.hpp.
#include "hanse/actors/topics/ended_chains.hpp"

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

record chain_top_record(const identity& topic, std::uint64_t epoch, bytes value) {
  return {std::string{topic_chain_table}, internal::encode_array(topic, epoch), std::move(value)};
}

} // namespace

// --- the chains of this node ---

void topic_shell::ended_chains::restore(const std::vector<record>& rows) {
  for (const auto& row : rows) {
    identity topic;
    std::uint64_t epoch = 0;
    last_event last;
    msgpack_reader key{row.key}, value{row.value};
    internal::read_array(key, topic, epoch);
    internal::read_array(value, last.seq, last.published_ms);
    if (const auto done = key.good() ? value.finish() : key.finish(); done)
      own_[topic].by_epoch[epoch] = last;
    else
      shell_.refuse("topic_not_restored", {}, done.error());
  }
}

void topic_shell::ended_chains::note_top(const identity& topic, const chain_mark& top, time_ms published_ms) {
  const auto& [publisher, epoch] = top.chain;
  if (!shell_.memory_.outlives_node || publisher != shell_.core_->services->self || top.seq == 0) return;
  auto& chains = own_[topic].by_epoch;
  if (chains[epoch].seq >= top.seq) return;
  chains[epoch] = {top.seq, published_ms};
  std::vector records{chain_top_record(topic, epoch, internal::encode_array(top.seq, published_ms))};
  if (chains.size() > topic_unlogged_chains_max)
    records.push_back(chain_top_record(topic, chains.extract(chains.begin()).key(), {}));
  shell_.write(std::move(records));
}

void topic_shell::ended_chains::forget(const identity& topic) {
  heard_.erase(topic);
  const auto chains = own_.extract(topic);
  if (!chains) return;
  std::vector<record> records;
  for (const auto& [epoch, last] : chains.mapped().by_epoch) records.push_back(chain_top_record(topic, epoch, {}));
  shell_.write(std::move(records));
}

std::vector<internal::log_obstacle> topic_shell::ended_chains::gaps_of(const identity& topic) const {
  std::vector<internal::log_obstacle> gaps;
  const auto chains = own_.find(topic);
  if (chains == own_.end()) return gaps;
  const auto& self = shell_.core_->services->self;
  const auto open_epoch = shell_.machine().progress_of(topic, self).epoch;
  for (const auto& [epoch, last] : chains->second.by_epoch)
    if (epoch != open_epoch) gaps.push_back({{{self, epoch}, 1, last.seq}, gap_reason::not_kept, last.published_ms});
  return gaps;
}

void topic_shell::ended_chains::note_link(const identity& peer) {
  for (auto& [topic, chains] : own_) std::erase(chains.told, peer);
}

/// The message is an answer that no log has asked for, so a node that has a log ignores it.
void topic_shell::ended_chains::tell_nodes() {
  auto& machine = shell_.machine();
  topics_effects out;
  for (auto& [topic, chains] : own_) {
    auto gaps = gaps_of(topic);
    const auto info = gaps.empty() ? std::nullopt : machine.info(topic);
    if (!info || std::ranges::any_of(machine.keepings(topic), &topic_keeping::keeps)) continue;
    if (const auto epoch = gaps.back().range.chain.epoch; std::exchange(chains.told_epoch, epoch) != epoch)
      chains.told.clear();
    const auto body = internal::encode(internal::log_answer{{}, {{}, std::move(gaps)}});
    for (const auto& node : info->nodes)
      if (node != shell_.core_->services->self && !std::ranges::binary_search(chains.told, node))
        machine.tell_log(node, topic, body, out);
    chains.told = info->nodes;
  }
  if (!out.empty()) shell_.perform(std::move(out));
}

// --- the subscribers of this node ---

void topic_shell::ended_chains::receive(const topic_log_body& body) {
  auto message = internal::decode_log_message(body.body);
  auto* answer = message ? std::get_if<internal::log_answer>(&*message) : nullptr;
  if (!answer || answer->ticket.number != 0 || !shell_.machine().may_publish(body.topic, body.from)) return;
  auto& gaps = answer->page.obstacles;
  std::erase_if(gaps, [&body](const auto& gap) { return gap.range.chain.publisher != body.from; });
  if (gaps.size() > topic_unlogged_chains_max)
    return shell_.refuse("topic_body_refused", body.from, {errc::too_long, "a list of ended chains"});
  heard_[body.topic][body.from] = std::move(gaps);
  check_later(body.topic);
}

void topic_shell::ended_chains::check_later(const identity& topic) {
  check_ms_ = std::min(check_ms_, checks_.try_emplace(topic, shell_.now() + topic_repair_wait_ms).first->second);
}

/// Returns false if the multicast may still deliver events.
bool topic_shell::ended_chains::report_gaps(const identity& topic) {
  const auto info = shell_.machine().info(topic);
  if (!info || !info->here || info->standing.is_removed || shell_.logs_->find(topic)) return true;
  if (!info->joined || info->multicast.pending != 0 || shell_.contents_.waiting(topic) != 0) return false;
  auto ended = gaps_of(topic);
  if (const auto heard = heard_.find(topic); heard != heard_.end())
    for (const auto& [publisher, gaps] : heard->second) ended.insert(ended.end(), gaps.begin(), gaps.end());
  const auto delivered = shell_.machine().marks(topic);
  for (const auto token : shell_.machine().company_of(topic).subscribers) {
    const auto found = shell_.subscriptions_.find(token);
    if (found == shell_.subscriptions_.end()) continue;
    auto& s = found->second;
    auto& stream = shell_.stream_of(s, topic);
    const auto lose_until = [&](const chain_key& chain, std::uint64_t last) {
      const auto mark = stream.cursor.mark_of(chain);
      if (mark >= last) return;
      stream.cursor.pass(chain, last);
      const topic_gap gap{topic, {chain, mark + 1, last}, gap_reason::not_kept};
      for (auto* observer : shell_.core_->services->observers()) observer->performs(shell_.machine(), {gap});
      shell_.lose_logged(token, s, gap, true);
    };
    const auto since_ms = stream.is_resumed || stream.has_start ? stream.cursor.since_ms : s.began_ms;
    for (const auto& [range, reason, published_ms] : ended)
      if (stream.cursor.mark_of(range.chain) != 0 || published_ms >= since_ms) lose_until(range.chain, range.last);
    // The history from which a subscription has resumed may have had no event of a chain.
    for (const auto& [chain, seq] : delivered)
      if (stream.is_resumed && !stream.met.contains(chain) && stream.cursor.mark_of(chain) != 0) lose_until(chain, seq);
  }
  shell_.send_events();
  return true;
}

void topic_shell::ended_chains::flush() {
  const auto now = shell_.now();
  is_survey_due_ = !own_.empty() && now < survey_ms_;
  if (!own_.empty() && !is_survey_due_) {
    survey_ms_ = now + std::max<time_ms>(topic_idle_survey_ms, topic_survey_ms * own_.size());
    tell_nodes();
  }
  if (now < check_ms_) return;
  check_ms_ = UINT64_MAX;
  for (const auto& [topic, due_ms] : std::exchange(checks_, {})) {
    if (due_ms <= now && report_gaps(topic)) continue;
    check_ms_ = std::min(check_ms_, checks_[topic] = due_ms > now ? due_ms : now + topic_idle_survey_ms);
  }
}

time_ms topic_shell::ended_chains::next_timer() const noexcept {
  return std::min(check_ms_, is_survey_due_ ? survey_ms_ : UINT64_MAX);
}

} // namespace hanse
