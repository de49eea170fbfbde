#include "hanse/domains/released/archive_reader.hpp"

#include "hanse/crypto/migrations/batch_0_1.hpp"
#include "hanse/protocols/topics/multicast_control.hpp"

#include <algorithm>

namespace hanse {

namespace {

void keep_last(std::deque<topic_event>& events, std::size_t count) {
  if (events.size() > count) events.erase(events.begin(), events.end() - static_cast<std::ptrdiff_t>(count));
}

/// Whether Hanse 0.1 signed these events in a batch. Only archives hold such parcels.
bool is_signed_by_0_1(const event_parcel& p) {
  if (!p.batch.salts.empty()) return bool{verify_batch_0_1(p.publisher, p.ids, p.batch.salts, p.batch.signature)};
  const auto* proof = std::get_if<batch_proof>(&p.alone.value);
  return proof && verify_proof_0_1(p.publisher, p.ids[0], *proof);
}

} // namespace

archive_reader::archive_reader(const identity& topic, event_verifier& verifier,
                               std::function<bool(const identity&)> may_publish, std::uint32_t wanted, std::size_t have,
                               const std::vector<chain_mark>& marks)
    : topic_(topic), verifier_(verifier), may_publish_(std::move(may_publish)), wanted_(wanted), have_(have) {
  for (const auto& m : marks) marks_[m.chain] = m.seq;
}

void archive_reader::offer(const identity& from, archive_answer answer) {
  if (answer.events() == 0 || offers_.size() >= archive_answers_max) return;
  const auto at =
      std::ranges::lower_bound(offers_, answer.events(), {}, [](const auto& o) { return o.second.events(); });
  offers_.emplace(at, from, std::move(answer)); // of two equal offers, the first one is read
  begin();
}

void archive_reader::note(const archive_loss& loss) {
  for (const auto& m : loss.last)
    if (lost_ends_.size() < archive_lost_chains_max || lost_ends_.contains(m.chain))
      lost_ends_[m.chain] = std::max(lost_ends_[m.chain], m.seq);
}

/// The end of a chain's history is its mark or, without one, its last event that is known to exist.
std::uint64_t archive_reader::missed() const {
  auto count = holes_;
  for (const auto& [chain, mark] : marks_)
    if (const auto read = read_.find(chain); read != read_.end() && read->second < mark) count += mark - read->second;
  for (const auto& [chain, lost] : lost_ends_) {
    const auto read = read_.find(chain);
    const auto mark = marks_.find(chain);
    if (read == read_.end()) {
      if (offered() + have_ < wanted_) count += mark == marks_.end() ? lost : std::min(lost, mark->second);
    } else if (mark == marks_.end() && !anyway_from_.contains(chain) && read->second < lost) {
      count += lost - read->second;
    }
  }
  return std::max(count, stats_.lost); // a segment that was not fetched may be one of the holes
}

/// Skips segments that are not needed, since the answer may be for another subscriber here that wants more events.
void archive_reader::begin() {
  const auto& [from, answer] = offers_.back();
  auto events = answer.events();
  for (at_ = 0; at_ < answer.entries.size() && events - answer.entries[at_].events >= wanted_; ++at_)
    events -= answer.entries[at_].events;
}

std::optional<eris_capability> archive_reader::next() const {
  if (offers_.empty() || at_ >= offers_.back().second.entries.size()) return std::nullopt;
  return offers_.back().second.entries[at_].content;
}

void archive_reader::lose() {
  if (!next()) return;
  if (read_.empty() && offers_.size() > 1) { // the node may have claimed more than there is: try the next offer
    offers_.pop_back();
    return begin();
  }
  stats_.lost += offers_.back().second.entries[at_++].events;
}

expected<std::vector<topic_event>> archive_reader::take(const shared_bytes& segment) {
  auto decoded = decode_archive_segment(topic_, segment);
  if (!decoded) {
    lose();
    return decoded.error();
  }
  ++at_;
  auto events = read(*decoded);
  if (wanted_ > join_history_max) return events;
  std::ranges::move(events, std::back_inserter(latest_));
  keep_last(latest_, wanted_ - std::min(have_, wanted_));
  return std::vector<topic_event>{};
}

std::vector<topic_event> archive_reader::finish() {
  if (!offers_.empty())
    if (const auto tail = decode_archive_segment(topic_, std::exchange(offers_.back().second.tail, {})))
      std::ranges::move(read(*tail), std::back_inserter(latest_));
  if (wanted_ <= join_history_max) keep_last(latest_, wanted_ - std::min(have_, wanted_));
  std::vector<topic_event> events{std::make_move_iterator(latest_.begin()), std::make_move_iterator(latest_.end())};
  latest_.clear();
  return events;
}

std::vector<topic_event> archive_reader::read(const archive_segment& segment) {
  std::vector<topic_event> events;
  std::vector<std::optional<event_parcel>> parcels;
  for (const auto& wire : segment.parcels) {
    auto& p = parcels.emplace_back();
    auto parcel = read_parcel(wire);
    if (parcel && may_publish_(parcel->publisher) && (verify_parcel(*parcel, verifier_) || is_signed_by_0_1(*parcel)))
      p = *std::move(parcel);
  }
  for (const auto& run : segment.runs) {
    if (const auto& p = parcels[run.parcel]) {
      read_run(*p, run, events);
    } else {
      stats_.refused += run.count;
    }
  }
  return events;
}

void archive_reader::read_run(const event_parcel& parcel, const archive_run& run, std::vector<topic_event>& events) {
  for (std::size_t i = run.first; i < std::size_t{run.first} + run.count; ++i) {
    auto e = i < parcel.events.size() ? decode_event(parcel.wire.slice(parcel.events[i])) : errc::bad_value;
    if (!e || e->topic != topic_ || e->chain.publisher != parcel.publisher || e->mode == event_mode::unreliable) {
      ++stats_.refused;
      continue;
    }
    auto& read = read_[e->chain];
    if (e->seq <= read) continue;
    const auto mark = marks_.find(e->chain);
    const auto skipped_to = mark == marks_.end() ? e->seq - 1 : std::min(e->seq - 1, mark->second);
    if (read != 0 && read < skipped_to && !anyway_from_.contains(e->chain)) holes_ += skipped_to - read;
    read = e->seq;
    if (comes_before(*e) && e->mode != event_mode::join) events.push_back(*std::move(e));
  }
}

bool archive_reader::is_delivered_live(const chain_key& chain, std::uint64_t seq) const {
  if (const auto m = marks_.find(chain); m != marks_.end()) return seq > m->second;
  const auto from = anyway_from_.find(chain);
  return from != anyway_from_.end() && seq >= from->second;
}

bool archive_reader::comes_before(const topic_event& e) {
  if (is_delivered_live(e.chain, e.seq)) return false;
  if (marks_.contains(e.chain)) return true;
  if (std::ranges::any_of(e.deps, [this](const event_dep& d) { return is_delivered_live(d.chain, d.seq); })) {
    anyway_from_[e.chain] = e.seq;
    return false;
  }
  given_[e.chain] = e.seq;
  return true;
}

} // namespace hanse
