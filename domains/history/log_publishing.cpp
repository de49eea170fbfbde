// Seals this node's events into its log, and confirms them.
#include "hanse/domains/history/internal/log_publishing.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr std::size_t event_overhead_bytes = 160; ///< of an event without dependencies, in its parcel
constexpr std::size_t event_head_bytes_max = 4096;

} // namespace

std::size_t unkept_bytes_max(const log_host& host) {
  return host.limits.kept_event_bytes.size() * (host.has_disk ? unkept_factor : 2);
}

expected<unit> log_publishing::add(const std::shared_ptr<event_signer>& signer, log_publication& p,
                                   const topic_log& log) {
  if (p.body.size() > event_body_max) return error{errc::too_long, "body of an event"};
  std::optional<errc> screened;
  if (p.position.number != 0) {
    const auto& numbers = senders_.contains(p.sender) ? senders_ : log.senders();
    const auto last = numbers.find(p.sender);
    screened = screen_number(message_kind::ask, p.position, last == numbers.end() ? 0 : last->second);
    if (screened == errc::queue_full) return error{errc::queue_full, "an earlier event of the engine must come first"};
  }
  const auto quota = unkept_bytes_max(context_.host);
  if (!screened && queued_bytes_ + log.uncommitted_bytes() > quota)
    return error{errc::queue_full, "events come faster than the disk takes them; wait for earlier ones"};
  if (!screened && log.bytes_of(signer->publisher()) > context_.tail_bytes + quota && log.unsafe_own_events() != 0)
    return error{errc::queue_full,
                 "this node holds as many events as it can for the topic's log replicas, which are away; "
                 "start one of them, or see `hanse topic show`"};
  if (!screened && p.position.number != 0) senders_[p.sender] = p.position.number;
  queued_bytes_ += event_overhead_bytes + p.body.size() + p.large.content.size();
  auto& c = publishers_.try_emplace(signer->publisher(), own_chain{signer}).first->second;
  c.queue.push_back({std::move(p), screened.has_value()});
  return ok();
}

void log_publishing::seal(topic_log& log, time_ms now) {
  if (std::exchange(queued_bytes_, 0) == 0) return;
  senders_.clear();
  for (auto& [publisher, c] : publishers_) {
    if (c.queue.empty()) continue;
    if (!c.top.chain.publisher || std::exchange(c.is_shadowed, false)) {
      c.top = {{publisher, context_.host.next_number()}, 0};
      c.tip.reset();
      c.received = 0;
    }
    auto heads = log.heads();
    std::erase_if(heads, [own = c.top.chain](const chain_mark& head) { return head.chain == own; });
    while (!c.queue.empty()) seal_parcel_of(c, heads, log, now);
  }
}

/// The first event depends on all heads. If they do not fit into it, join events take some in before it.
void log_publishing::seal_parcel_of(own_chain& c, std::vector<chain_mark>& heads, topic_log& log, time_ms now) {
  std::vector<bytes> wires;
  std::vector<digest> ids;
  std::vector<std::pair<std::uint64_t, queued>> taken; // with their places in the chain
  large_body large;
  auto size = parcel_overhead_max + message_signature_size_max;
  while (!c.queue.empty() && wires.size() < parcel_events_max && large.content.empty()) {
    auto& next = c.queue.front();
    if (!next.is_repeated) {
      if (size + next.p.body.size() + event_head_bytes_max > parcel_size_max) break;
      topic_event e{context_.host.topic,
                    c.top.chain,
                    c.top.seq + wires.size() + 1,
                    event_mode::causal,
                    std::max(now, log.erased_ms() + 1), // this clock may be behind the one that has erased
                    ids.empty() ? c.tip : ids.back(),
                    {},
                    {},
                    {}};
      const auto rest = heads.end() - static_cast<std::ptrdiff_t>(std::min(heads.size(), event_seen_max));
      e.seen.assign(rest, heads.end());
      heads.erase(rest, heads.end());
      if (heads.empty())
        e.body = next.p.body;
      else
        e.mode = event_mode::join;
      ids.push_back(event_id(wires.emplace_back(encode(e))));
      size += wires.back().size() + parcel_overhead_per_event_max;
      if (e.mode == event_mode::join) continue;
      large = next.p.large;
    }
    taken.emplace_back(c.top.seq + wires.size(), std::move(next));
    c.queue.pop_front();
  }
  const auto store = [&]() -> expected<unit> {
    if (wires.empty()) return ok();
    const std::vector<byte_view> views{wires.begin(), wires.end()};
    HANSE_TRY(const auto entry,
              open_entry(context_.host.topic, {c.top.chain, c.top.seq + 1, c.top.seq + wires.size()},
                         std::make_shared<const event_parcel>(seal_parcel(*c.signer, views, ids)), large));
    HANSE_CHECK(verify_large_body(*entry));
    HANSE_CHECK(log.append(entry, now, true));
    c.top.seq = entry->range.last;
    c.tip = ids.back();
    return ok();
  };
  const auto stored = store();
  std::map<identity, std::uint64_t> numbers;
  for (auto& [seq, q] : taken) {
    if (stored && !q.is_repeated && q.p.position.number != 0) numbers[q.p.sender] = q.p.position.number;
    if (stored && q.p.done) awaited_.push_back({{c.top.chain, seq}, std::move(q.p.done), now + log_receipt_ms});
    if (!stored && q.p.done) context_.out.outcomes.emplace_back(std::move(q.p.done), stored);
  }
  for (const auto& [sender, number] : numbers) log.note_sender(sender, number);
  if (!stored) context_.out.warnings.emplace_back("event_refused", stored.error());
}

// That log may have given up on the rest of the chain because a member has lied. It would ignore the next events.
void log_publishing::note_claim(const chain_mark& top) {
  if (!is_open(top.chain)) return;
  if (auto& c = publishers_.at(top.chain.publisher); top.seq > c.top.seq && !std::exchange(c.is_shadowed, true))
    context_.out.warnings.emplace_back(
        "topic_chain_renewed", error{errc::untrusted, "another log claims events that this node has never published"});
}

void log_publishing::note_receipt(const chain_range& range) {
  if (!is_open(range.chain)) return;
  auto& c = publishers_.at(range.chain.publisher);
  if (range.last > c.top.seq) return note_claim({range.chain, range.last});
  const auto is_unreceived = [&](const awaited& a) { return a.event.chain == range.chain && a.event.seq > c.received; };
  const auto first = std::ranges::find_if(awaited_, is_unreceived);
  if (first == awaited_.end() || first->event.seq >= range.first) c.received = std::max(c.received, range.last);
}

/// A node without a disk waits for one only if a replica has a disk.
bool log_publishing::is_own_log_enough() const {
  const auto has_disk = [](const auto& replica) { return replica.second; };
  return context_.host.has_disk || std::ranges::none_of(context_.peers.replicas, has_disk);
}

bool log_publishing::awaits_receipts(const topic_log& log) const {
  return !awaited_.empty() && !is_own_log_enough() &&
         awaited_.front().event.seq <= log.stored_top(awaited_.front().event.chain);
}

void log_publishing::confirm(const topic_log& log, time_ms now) {
  for (; !awaited_.empty(); awaited_.pop_front()) {
    auto& first = awaited_.front();
    const auto& [chain, seq] = first.event;
    if (seq > log.stored_top(chain)) {
      first.deadline_ms = std::max(first.deadline_ms, now + log_receipt_ms); // the store ends its own waits
      return;
    }
    const auto& c = publishers_.at(chain.publisher);
    const bool is_received = is_own_log_enough() || (c.top.chain == chain && seq <= c.received);
    if (!is_received && now < first.deadline_ms) return;
    context_.out.outcomes.emplace_back(
        std::move(first.done),
        is_received ? ok()
                    : error{errc::in_doubt, "the event is published, but no node with a disk has it yet, so it is lost "
                                            "if this node stops; start a log replica, or give this node a data_dir"});
  }
}

void log_publishing::fail(const error& why) {
  for (auto& a : std::exchange(awaited_, {}))
    context_.out.outcomes.emplace_back(std::move(a.done), error{errc::in_doubt, to_string(why)});
  for (auto& [publisher, c] : publishers_)
    for (auto& q : std::exchange(c.queue, {}))
      if (q.p.done) context_.out.outcomes.emplace_back(std::move(q.p.done), why);
  queued_bytes_ = 0;
}

std::vector<chain_key> log_publishing::open_chains() const {
  std::vector<chain_key> chains;
  for (const auto& [publisher, c] : publishers_)
    if (c.received < c.top.seq) chains.push_back(c.top.chain);
  return chains;
}

std::uint64_t log_publishing::unreceived_events() const {
  std::uint64_t events = 0;
  for (const auto& [publisher, c] : publishers_) events += c.top.seq - c.received;
  return events;
}

bool log_publishing::is_open(const chain_key& chain) const {
  const auto c = publishers_.find(chain.publisher);
  return c != publishers_.end() && c->second.top.chain == chain;
}

} // namespace hanse::internal
