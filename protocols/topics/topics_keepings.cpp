// The topics of a node: which members keep them, and what the host of a topic's log needs to know.
//
// A new statement goes to all members, or from neighbour to neighbour. A roster has a mark that stands for all valid
// statements of its sender, and a node that has others asks for them:
//   keepings 7  [domain, purpose, [statement, …]]
// Hanse 0.5 ignores the mark and sends none. Its rosters also lack `log_mark`, so it never gets this message.
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

using internal::keepings_purpose;

namespace {

constexpr std::size_t keepings_in_message_max = 512;
constexpr std::uint32_t keepings_pause_ms = 100;    ///< between two questions; it doubles with each try
constexpr std::uint32_t keepings_tries_max = 10;    ///< the next roster begins them again
constexpr std::uint32_t keepings_awaited_tries = 4; ///< a first event waits for so many
constexpr std::string_view keepings_mark_head = "hanse-keepers-v1";

} // namespace

const identity& internal::log_mark() {
  static const auto mark = identity::trusted(identity_kind::composite, blake2b_256(as_byte_view("hanse-log-v1")).bytes);
  return mark;
}

bool internal::is_keepings_mark(const identity& listed) {
  return listed.kind() == identity_kind::composite && as_text(listed.wire()).substr(1).starts_with(keepings_mark_head);
}

// --- what the statements mean ---

// A keeper with a disk still counts after it was removed for its silence, because it may return with its log.
// A keeper that has left counts again only when it is back.
bool topics::impl::is_valid(const topic_keeping& k) const {
  const auto d = domains_.find(k.domain);
  if (d == domains_.end()) return false;
  if (k.by == self_ || d->second.members.contains(k.by)) return true;
  const auto& view = d->second.view;
  return k.has_disk && view.level_of && view.level_of(k.by) != topic_level_none &&
         std::ranges::count(view.departed_voluntarily, k.by) == 0;
}

std::vector<topic_keeping> topics::keepings(const identity& topic) const {
  std::vector<topic_keeping> valid;
  const auto* advert = find(topic);
  const auto all = advert ? impl_->keepings_.find({advert->value.domain, topic}) : impl_->keepings_.end();
  if (all == impl_->keepings_.end()) return valid;
  for (const auto& [member, k] : all->second)
    if (impl_->is_valid(k.value)) valid.push_back(k.value);
  return valid;
}

bool topics::impl::knows_keepers(const domain_state& d, time_ms now) const {
  const auto is_asked = [](const auto& m) {
    return m.second.keepings && m.second.keepings_tries <= keepings_awaited_tries;
  };
  const auto is_heard = [](const auto& m) { return m.second.has_sent_roster; };
  if (d.has_other_keepings && std::ranges::any_of(d.members, is_asked)) return false;
  return now >= d.began_ms + config_.roster_wait_ms || d.members.empty() || std::ranges::any_of(d.members, is_heard);
}

bool topics::knows_keepers(const identity& domain, time_ms now) const {
  const auto d = impl_->domains_.find(domain);
  return d == impl_->domains_.end() || impl_->knows_keepers(d->second, now);
}

bool topics::may_miss_keepers(const identity& domain) const {
  const auto is_out_of_touch = [](const auto& member) {
    const auto& m = member.second;
    return m.is_distant ? m.is_away : !m.has_sent_roster || m.down_ms.has_value();
  };
  const auto d = impl_->domains_.find(domain);
  return d != impl_->domains_.end() &&
         (d->second.has_other_keepings || std::ranges::any_of(d->second.members, is_out_of_touch));
}

void topics::impl::review(const instance& i, topics_effects& out) const {
  if (keepings_.contains({i.domain, i.topic})) out.emplace_back(topic_review{i.topic});
}

// --- statements of this node ---

bool topics::impl::store_keeping(signed_topic_keeping keeping) {
  const auto k = keeping.value;
  const auto of_topic = keepings_.find({k.domain, k.topic});
  const bool is_new = of_topic == keepings_.end() || !of_topic->second.contains(k.by);
  if (is_new && !keeping_shares_.take(k.by == self_ ? identity{} : k.by)) return false;
  keepings_[{k.domain, k.topic}].insert_or_assign(k.by, std::move(keeping));
  if (const auto d = domains_.find(k.domain); d != domains_.end()) d->second.keepings.reset();
  return true;
}

expected<unit> topics::keep(const identity& topic, const std::optional<topic_retention>& retention, bool has_disk,
                            bool gets_files, const key_pair& key, time_ms now, topics_effects& out) {
  const auto* advert = find(topic);
  const auto d = advert ? impl_->domains_.find(advert->value.domain) : impl_->domains_.end();
  if (d == impl_->domains_.end()) return error{errc::not_found, "this node is not in the topic's domain"};
  topic_keeping k{
      impl_->self_, now, d->first, topic, retention.has_value(), has_disk, retention.value_or(topic_retention{}),
      gets_files};
  for (const auto& earlier : keepings(topic)) {
    if (earlier.by != k.by) continue;
    k.at_ms = std::max(now, earlier.at_ms + 1);
    k.gets_files = k.keeps && (gets_files || earlier.gets_files);
  }
  const auto statement = sign(k, key);
  if (!impl_->store_keeping(statement)) return error{errc::table_full, "the keepers of topics"};
  out.emplace_back(topic_kept{statement});
  for (const auto& [id, m] : d->second.members)
    if (!m.is_distant && m.topics.contains(internal::log_mark()))
      impl::send_keepings(id, d->first, keepings_purpose::news, {statement.wire}, out);
  return ok();
}

expected<unit> topics::restore_keeping(byte_view wire) {
  HANSE_TRY(auto keeping, decode_topic_keeping(wire));
  if (!impl_->store_keeping(std::move(keeping))) return error{errc::table_full, "the keepers of topics"};
  return ok();
}

std::vector<bytes> topics::statements_of(const identity& domain) const {
  using internal::encode_array, internal::topics_kind, internal::topics_version;
  std::vector<bytes> bodies;
  if (!impl_->domains_.contains(domain)) return bodies;
  for (const auto& topic : topics_of(domain))
    bodies.push_back(encode_array(topics_kind::adverts, topics_version, std::array{byte_view{find(topic)->wire}}));
  for (const auto wire : impl_->valid_rulings(domain))
    bodies.push_back(
        encode_array(topics_kind::rulings, topics_version, domain, internal::log_mark(), std::array{wire}));
  for (const auto wire : impl_->valid_keepings(domain))
    bodies.push_back(
        encode_array(topics_kind::keepings, topics_version, domain, keepings_purpose::answer, std::array{wire}));
  return bodies;
}

// --- statements of other nodes ---

std::vector<byte_view> topics::impl::valid_keepings(const identity& domain) const {
  std::vector<byte_view> wires;
  for (auto i = keepings_.lower_bound({domain, identity{}}); i != keepings_.end() && i->first.first == domain; ++i)
    for (const auto& [member, k] : i->second)
      if (is_valid(k.value)) wires.emplace_back(k.wire);
  return wires;
}

const identity& topics::impl::keepings_mark(const identity& domain) {
  auto& known = domains_.at(domain).keepings;
  return known ? *known : known.emplace(internal::mark_of_all(keepings_mark_head, valid_keepings(domain)));
}

void topics::impl::send_keepings(const identity& to, const identity& domain, keepings_purpose purpose,
                                 const std::vector<byte_view>& wires, topics_effects& out) {
  std::size_t at = 0;
  do {
    const auto some = std::span{wires}.subspan(at, std::min(keepings_in_message_max, wires.size() - at));
    at += some.size();
    out.emplace_back(
        peer_message{to, internal::encode_array(internal::topics_kind::keepings, internal::topics_version, domain,
                                                at == wires.size() ? purpose : keepings_purpose::news, some)});
  } while (at < wires.size());
}

void topics::impl::compare_keepings(const identity& domain, domain_state& d, const identity& from,
                                    const identity& theirs, time_ms now, topics_effects& out) {
  auto& m = d.members.at(from);
  if (m.keepings == theirs || theirs == keepings_mark(domain)) return;
  m.keepings = theirs;
  m.keepings_tries = 0;
  d.has_other_keepings = true;
  d.keepings_at = std::min(d.keepings_at, now + keepings_pause_ms);
  want_keepings(domain, d, now, out);
  d.due = std::min(d.due, d.keepings_at);
}

// Asks the member with the fewest tries, because one of them may have left, or lie.
void topics::impl::want_keepings(const identity& domain, domain_state& d, time_ms now, topics_effects& out) {
  if (!d.has_other_keepings || d.keepings_at > now) return;
  const auto ours = keepings_mark(domain);
  auto next = d.members.end();
  for (auto i = d.members.begin(); i != d.members.end(); ++i) {
    auto& m = i->second;
    if (m.keepings == ours || m.keepings_tries == keepings_tries_max) m.keepings = {};
    if (m.keepings && (next == d.members.end() || m.keepings_tries < next->second.keepings_tries)) next = i;
  }
  d.has_other_keepings = next != d.members.end();
  if (!d.has_other_keepings) return;
  d.keepings_at = now + (std::uint64_t{keepings_pause_ms} << next->second.keepings_tries++);
  send_keepings(next->first, domain, keepings_purpose::question, {}, out);
}

bool topics::impl::is_news(const topic_keeping& k) const {
  const auto all = keepings_.find({k.domain, k.topic});
  if (all == keepings_.end() || !all->second.contains(k.by)) return is_valid(k);
  return is_valid(k) && all->second.at(k.by).value.at_ms < k.at_ms;
}

expected<unit> topics::impl::receive_keepings(const identity& from, msgpack_reader& in, time_ms now,
                                              topics_effects& out) {
  const auto domain = internal::read_identity(in);
  const auto purpose = internal::read_number<keepings_purpose>(in, keepings_purpose::answer);
  std::vector<byte_view> wires(in.array(keepings_in_message_max)), news;
  for (auto& w : wires) w = in.blob(advert_size_max);
  HANSE_CHECK(in.finish());
  auto* d = domain_with(domain, from);
  if (d == nullptr) return error{errc::permission_denied, "not a member of the domain"};
  for (const auto w : wires) {
    if (const auto claim = read_unverified_keeping(w); claim && (claim->domain != domain || !is_news(*claim))) continue;
    const auto keeping = decode_topic_keeping(w);
    if (!keeping) {
      out.emplace_back(peer_faulted{from, keeping.error()});
      return keeping.error();
    }
    if (!store_keeping(*keeping)) continue;
    out.emplace_back(topic_kept{*keeping});
    news.push_back(w);
  }
  auto& m = d->members.at(from);
  if (purpose == keepings_purpose::question && now >= m.keepings_answer_at) {
    const auto ours = valid_keepings(domain);
    m.keepings_answer_at = now + keepings_pause_ms / 2 + ours.size() / 4; // a long answer is given more rarely
    send_keepings(from, domain, keepings_purpose::answer, ours, out);
  }
  if (purpose == keepings_purpose::answer && std::exchange(m.keepings, {})) {
    d->keepings_at = now;
    want_keepings(domain, *d, now, out);
    d->due = std::min(d->due, d->keepings_at);
    for (auto& [topic, i] : instances_)
      if (i->domain == domain) start_if_ready(*i, now);
  }
  // In an overlay, news travel from neighbour to neighbour. Elsewhere their signer has told everybody that it reaches.
  for (const auto& [id, other] : d->members)
    if (!news.empty() && id != from && !other.is_distant && other.topics.contains(internal::log_mark()) &&
        (d->view.overlay.contains(id) || purpose == keepings_purpose::answer))
      send_keepings(id, domain, keepings_purpose::news, news, out);
  return ok();
}

// --- for the host of a log ---

topic_company topics::company_of(const identity& topic) const {
  const auto it = impl_->instances_.find(topic);
  if (it == impl_->instances_.end()) return {};
  const auto& i = *it->second;
  topic_company company{*i.subscribers, !i.publishers.empty(), i.multicast.joined()};
  const auto& members = impl_->domains_.at(i.domain).members;
  for (const auto& node : i.spread->neighbours())
    if (const auto m = members.find(node);
        m != members.end() && !m->second.down_ms && m->second.topics.contains(internal::log_mark()))
      company.near.push_back(node);
  return company;
}

bool topics::lacks_logs(const identity& topic, const identity& node) const {
  const auto* advert = find(topic);
  const auto* d = advert ? impl_->domain_with(advert->value.domain, node) : nullptr;
  return d && d->members.at(node).topics.contains(topic) && !d->members.at(node).topics.contains(internal::log_mark());
}

// A node that may publish gains nothing by lying about who else could.
bool topics::may_vouch(const identity& topic, const identity& node) const {
  const auto* advert = find(topic);
  const auto* d = advert ? impl_->domain_with(advert->value.domain, node) : nullptr;
  return d && (may_publish(topic, node) || (d->view.level_of && d->view.level_of(node) <= d->view.remove_level_max));
}

bool topics::is_uninvited(const identity& topic, subscriber_token token, const identity& publisher) const {
  const auto it = impl_->instances_.find(topic);
  return it != impl_->instances_.end() && it->second->led_by_name.contains(token) && may_publish(topic, publisher) &&
         impl_->is_uninvited(*it->second, publisher);
}

void topics::rely_on_log(const identity& topic, std::function<std::uint64_t(const chain_key&)> top_of) {
  if (const auto it = impl_->instances_.find(topic); it != impl_->instances_.end())
    it->second->multicast.rely_on_log(std::move(top_of));
}

void topics::follow_log(const identity& topic, const logged_events& events, time_ms now, topics_effects& out) {
  const auto it = impl_->instances_.find(topic);
  if (it == impl_->instances_.end()) return;
  it->second->multicast.follow_log(events, now, it->second->effects);
  impl_->perform(*it->second, now, out);
}

std::vector<multicast_deliver> topics::stored_events(const identity& topic) const {
  const auto it = impl_->instances_.find(topic);
  return it == impl_->instances_.end() ? std::vector<multicast_deliver>{} : it->second->multicast.stored_events();
}

void topics::tell_log(const identity& to, const identity& topic, byte_view body, topics_effects& out) const {
  impl::wrap(to, topic, internal::topics_channel::log, body, out);
}

} // namespace hanse
