#include "hanse/domains/released/topic_archive.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint64_t record_version = 1;
constexpr std::size_t number_bytes = 8;
constexpr std::uint64_t share_ms = 3'600'000;
constexpr std::uint64_t event_bytes_min = 256; ///< so small events fill no more segments than large ones
constexpr std::uint64_t loss_number = 0;       ///< of the record with the archive_loss; segments count from 1
constexpr time_ms loss_write_ms = 1000;        ///< how long losses are collected before they are written
constexpr auto archived_mark_fields = [](auto& m, const auto& f) { f(m.chain.publisher, m.chain.epoch, m.seq); };

} // namespace

topic_archive::topic_archive(const identity& topic, const topic_archive_config& config)
    : topic_(topic), config_(config) {}

// --- restarts ---

bytes topic_archive::key_of(std::uint64_t number) const {
  auto key = to_bytes(topic_.wire());
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<std::byte>(number >> shift));
  return key;
}

expected<unit> topic_archive::restore(byte_view key, byte_view value) {
  if (key.size() != identity::size_bytes + number_bytes) return errc::bad_value;
  std::uint64_t number = 0;
  for (const auto b : key.subspan(identity::size_bytes)) number = number << 8 | std::to_integer<std::uint64_t>(b);
  if (number == loss_number) {
    HANSE_TRY(const auto message, decode_archive_message(value));
    const auto* loss = std::get_if<archive_loss>(&message);
    if (!loss) return errc::bad_value;
    for (const auto& m : loss->last) lost_ends_[m.chain] = m.seq;
    return ok();
  }
  msgpack_reader in{value};
  kept_segment s;
  in.array_exactly(6);
  if (in.unsigned_integer() != record_version) in.fail(errc::bad_version);
  std::vector<chain_mark> marks;
  internal::read_values(in, internal::field(s.entry.events, archive_segment_events_max),
                        internal::field(s.bytes, archive_segment_max), s.until,
                        internal::field(s.entry.content, decode_eris_capability),
                        internal::list_of(marks, archive_segment_events_max, archived_mark_fields));
  HANSE_CHECK(in.finish());
  for (const auto& m : marks) remember(m.chain, m.seq);
  kept_events_ += s.entry.events;
  kept_bytes_ += s.bytes;
  last_number_ = std::max(last_number_, number);
  kept_.emplace(number, s);
  return ok();
}

void topic_archive::remember(const chain_key& chain, std::uint64_t seq) {
  if (marks_.size() >= config_.marks_max && !marks_.contains(chain)) // drop the oldest epoch
    marks_.erase(std::ranges::min_element(marks_, {}, [](const auto& m) { return m.first.epoch; }));
  auto& mark = marks_[chain];
  mark = std::max(mark, seq);
}

// --- losses ---

void topic_archive::lose(const std::map<chain_key, std::uint64_t>& last, std::uint64_t events, time_ms now) {
  lost_ += events;
  for (const auto& [chain, seq] : last) {
    if (lost_ends_.size() >= archive_lost_chains_max && !lost_ends_.contains(chain))
      lost_ends_.erase(std::ranges::min_element(lost_ends_, {}, [](const auto& m) { return m.first.epoch; }));
    lost_ends_[chain] = std::max(lost_ends_[chain], seq);
  }
  if (!loss_due_) loss_due_ = now + loss_write_ms;
}

archive_loss topic_archive::loss() const {
  archive_loss all;
  for (const auto& [chain, seq] : lost_ends_) all.last.push_back({chain, seq});
  return all;
}

void topic_archive::write_loss(archive_effects& out) {
  if (!std::exchange(loss_due_, std::nullopt)) return;
  out.emplace_back(archive_write{key_of(loss_number), lost_ends_.empty() ? bytes{} : encode(archive_message{loss()})});
}

// --- events ---

/// Charges an event to its publisher's share of this hour. Returns false if the share is used up. Without shares, one
/// publisher could push out the events of all others.
bool topic_archive::take_share(const identity& publisher, std::uint64_t bytes, time_ms now) {
  if (shares_.size() >= config_.marks_max && !shares_.contains(publisher)) shares_.erase(shares_.begin());
  auto& s = shares_[publisher];
  if (now >= s.since + share_ms) s = {now, 0};
  const auto sum = s.bytes + std::max(bytes, event_bytes_min);
  if (sum > config_.publisher_bytes) return false;
  s.bytes = sum;
  return true;
}

void topic_archive::add(const topic_event& event, const parcel_place& where, time_ms now, archive_effects& out) {
  if (!where.parcel) return; // unreliable events have no place in the order
  if (const auto m = marks_.find(event.chain); m != marks_.end() && event.seq <= m->second) return;
  if (!take_share(event.chain.publisher, where.parcel->events[where.index].size(), now))
    return lose({{event.chain, event.seq}}, 1, now);
  const auto find_parcel = [&] {
    return std::ranges::find(open_.parcels.rbegin(), open_.parcels.rend(), where.parcel);
  };
  auto known = find_parcel();
  if (known == open_.parcels.rend() && open_.events > 0 &&
      open_.bytes + where.parcel->wire.size() > config_.segment_bytes) {
    close(now, out);
    known = find_parcel();
  }
  if (known == open_.parcels.rend()) {
    open_.parcels.push_back(where.parcel);
    open_.bytes += where.parcel->wire.size();
    known = open_.parcels.rbegin();
  }
  const auto parcel = static_cast<std::uint32_t>(open_.parcels.rend() - known - 1);
  if (open_.events == 0) open_.since = now;
  if (!open_.runs.empty() && open_.runs.back().parcel == parcel &&
      open_.runs.back().first + open_.runs.back().count == where.index)
    ++open_.runs.back().count;
  else
    open_.runs.push_back({parcel, where.index, 1});
  open_.marks[event.chain] = event.seq;
  remember(event.chain, event.seq);
  if (++open_.events >= config_.segment_events) close(now, out);
}

bytes topic_archive::encoded(const open_segment& s) const {
  archive_segment segment;
  for (const auto& p : s.parcels) segment.parcels.push_back(p->wire);
  segment.runs = s.runs;
  return encode_archive_segment(topic_, segment);
}

void topic_archive::close(time_ms now, archive_effects& out) {
  if (open_.events == 0) return;
  auto full = std::exchange(open_, {});
  if (sealed_.size() >= config_.unsealed_max) return lose(full.marks, full.events, now);
  sealed_.push_back(std::move(full));
  if (sealed_.size() == 1) store_next(now, out);
}

void topic_archive::seal(time_ms now, archive_effects& out) {
  close(now, out);
  write_loss(out);
}

// --- the store ---

void topic_archive::store_next(time_ms now, archive_effects& out) {
  auto segment = encoded(sealed_.front());
  stored_bytes_ = segment.size();
  stored_until_ = now + config_.keep_ms;
  out.emplace_back(archive_store{std::move(segment), stored_until_});
}

void topic_archive::stored(const eris_capability& content, time_ms now, archive_effects& out) {
  if (sealed_.empty()) return;
  const auto& s = sealed_.front();
  msgpack_writer value;
  value.array(6);
  internal::write_values(value, record_version, s.events, stored_bytes_, stored_until_, encode(content));
  value.array(s.marks.size());
  for (const auto& [chain, seq] : s.marks) internal::write_array(value, chain.publisher, chain.epoch, seq);
  kept_.emplace(++last_number_, kept_segment{{s.events, content}, stored_bytes_, stored_until_});
  kept_events_ += s.events;
  kept_bytes_ += stored_bytes_;
  out.emplace_back(archive_write{key_of(last_number_), std::move(value).take()});
  for (const auto& [chain, seq] : s.marks)
    if (const auto end = lost_ends_.find(chain); end != lost_ends_.end() && end->second <= seq) {
      lost_ends_.erase(end);
      loss_due_ = now;
    }
  while (kept_.size() > archive_segments_max || kept_.begin()->second.until <= now) drop_oldest(out);
  sealed_.pop_front();
  if (!sealed_.empty()) return store_next(now, out);
  answer_all(now, out);
}

void topic_archive::refused(time_ms now, archive_effects& out) {
  if (sealed_.empty()) return;
  lose(sealed_.front().marks, sealed_.front().events, now);
  write_loss(out); // at once, because the node may be stopping
  sealed_.pop_front();
  if (!sealed_.empty()) return store_next(now, out);
  answer_all(now, out);
}

/// The blocks of a dropped segment are removed when their lease ends.
void topic_archive::drop_oldest(archive_effects& out) {
  const auto oldest = kept_.begin();
  kept_events_ -= oldest->second.entry.events;
  kept_bytes_ -= oldest->second.bytes;
  out.emplace_back(archive_write{key_of(oldest->first), {}});
  kept_.erase(oldest);
}

void topic_archive::forget(archive_effects& out) {
  while (!kept_.empty()) drop_oldest(out);
  if (!lost_ends_.empty() || loss_due_) out.emplace_back(archive_write{key_of(loss_number), {}});
}

// --- requests ---

expected<unit> topic_archive::ask(const identity& from, const archive_ask& what, time_ms now, archive_effects& out) {
  const auto is_done = [&](const auto& a) {
    return !a.second.waits && a.second.answered + config_.answer_every_ms <= now;
  };
  if (askers_.size() >= config_.asking_max && !askers_.contains(from)) std::erase_if(askers_, is_done);
  if (askers_.size() >= config_.asking_max && !askers_.contains(from)) return error{errc::queue_full, "archive"};
  auto& a = askers_[from];
  a.count = a.waits ? std::max(a.count, what.count) : what.count; // one answer serves both requests
  a.waits = true;
  answer_all(now, out);
  return ok();
}

void topic_archive::answer_all(time_ms now, archive_effects& out) {
  const auto is_due = [&](const asker& a) {
    return a.waits && (a.answered == 0 || a.answered + config_.answer_every_ms <= now);
  };
  if (std::ranges::none_of(askers_, is_due, [](const auto& a) { return a.second; })) return;
  if (open_.bytes > config_.segment_bytes) close(now, out); // too large for a message
  if (!settled()) return;                                   // `stored` calls this function again
  const auto tail = open_.events == 0 ? shared_bytes{} : shared_bytes{encoded(open_)};
  for (auto& [from, a] : askers_) {
    if (!is_due(a)) continue;
    archive_answer answer;
    answer.tail = tail;
    answer.tail_events = open_.events;
    std::uint64_t events = open_.events;
    for (auto s = kept_.rbegin(); s != kept_.rend() && events < a.count; ++s) {
      answer.entries.push_back(s->second.entry);
      events += s->second.entry.events;
    }
    std::ranges::reverse(answer.entries);
    a.waits = false;
    a.answered = now;
    if (!lost_ends_.empty()) out.emplace_back(archive_reply{from, encode(archive_message{loss()})});
    out.emplace_back(archive_reply{from, encode(archive_message{std::move(answer)})});
  }
}

void topic_archive::tick(time_ms now, archive_effects& out) {
  if (open_.events > 0 && open_.since + config_.seal_ms <= now) close(now, out);
  if (loss_due_ && *loss_due_ <= now) write_loss(out);
  answer_all(now, out);
}

std::optional<time_ms> topic_archive::next_timer() const {
  auto next = loss_due_;
  if (open_.events > 0) next = std::min(next.value_or(UINT64_MAX), open_.since + config_.seal_ms);
  if (!settled()) return next;
  for (const auto& [from, a] : askers_)
    if (a.waits) next = std::min(next.value_or(UINT64_MAX), a.answered + config_.answer_every_ms);
  return next;
}

topic_archive_stats topic_archive::stats() const {
  topic_archive_stats s;
  s.events = kept_events_;
  s.bytes = kept_bytes_;
  s.segments = kept_.size();
  s.unsealed = open_.events;
  for (const auto& sealed : sealed_) s.unsealed += sealed.events;
  s.lost = lost_;
  return s;
}

} // namespace hanse
