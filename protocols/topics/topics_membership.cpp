// The topics of a node: rosters, which say who takes part in what, and adverts. Messages are [kind, version, …]:
//   roster 0          [domain, roster version, catalogue, known, [topic, …]]   the sender takes part in these topics
//                     known: the version of the receiver's roster that the sender has, 0 for none, as after a restart
//   roster ack 1      [domain, roster version, catalogue]
//   adverts 2         [[advert, …]]
//   catalogue want 3  [domain]
//   inner 4           [topic, channel, body]     of dissemination (0), forks (1) or logs (3); 2 is retired
// The other kinds, and the marks of a roster that belong to them, are in topics_statements.cpp.
// Among its topics, a roster has a `host_mark` for each engine that publishes from the sender in its own name.
// A catalogue is a hash of all adverts of a domain that the sender knows. Different hashes show that adverts differ.
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// The version of the messages is 1. A message has at most 128 adverts or records, or 512 rulings or keepings. Its
// `purpose` is 0 (news), 1 (a request for all) or 2 (the end of its answer).
//
// A roster has an entry for each engine that publishes from the sender: the byte `02` and the BLAKE2b-256 of
// `hanse-publisher-v1` and the engine's identity.
//
// A node that has valid rulings lists their digest among the topics of its roster. The digest is the byte `02`,
// `hanse-rulings-v1`, and the last 16 bytes of the BLAKE2b-256 of these rulings, ascending by topic. The digests of
// keepings and of records begin with `hanse-keepers-v1` and `hanse-replica-v1`. A node also lists the byte `02` and
// the BLAKE2b-256 of `hanse-log-v1`, and likewise of `hanse-log-v2`. If it has a log of a topic and takes no part, it
// lists that hash of `hanse-holder-v1` and the topic's identity.
//
// A catalogue is the BLAKE2b-256 of all adverts of the domain, ascending by topic. Each contributes its topic and its
// version (8 bytes, big-endian).

namespace hanse {

using internal::topics_kind;

namespace {

constexpr std::size_t roster_topics_max = 4096;
constexpr std::size_t adverts_in_message_max = 128;
/// Longer rosters are not sent after each change, so that joining many topics does not cost the square of their number.
constexpr std::size_t short_roster_max = 64;
constexpr std::uint32_t roster_again_ms = 100;    ///< between two rosters to a member that says that it has none
constexpr std::uint32_t catalogue_tries_max = 14; ///< four quickly, then each after twice the time

struct topic_claim {
  identity topic, domain;
};

/// Reads what an advert is about, without verifying it.
std::optional<topic_claim> read_topic_claim(byte_view wire) {
  msgpack_reader advert{wire};
  advert.array_exactly(2);
  msgpack_reader payload{advert.blob(advert_size_max)};
  payload.array_exactly(8);
  payload.text(advert_size_max);
  payload.unsigned_integer();
  const auto topic = internal::read_identity(payload);
  payload.unsigned_integer();
  const auto domain = internal::read_identity(payload);
  return advert.good() && payload.good() ? std::optional{topic_claim{topic, domain}} : std::nullopt;
}

/// An identity that no topic can have, because it is not the hash of a group's descriptor.
identity host_mark(const identity& publisher) {
  auto text = to_bytes(as_byte_view("hanse-publisher-v1"));
  append(text, publisher.wire());
  return identity::trusted(identity_kind::composite, blake2b_256(text).bytes);
}

std::set<identity> read_roster_topics(msgpack_reader& in) {
  std::set<identity> listed;
  for (auto left = in.array(roster_topics_max); left > 0 && in.good(); --left) {
    const auto topic = internal::read_identity(in);
    if (!listed.empty() && !(*listed.rbegin() < topic)) in.fail(errc::not_canonical);
    listed.insert(listed.end(), topic);
  }
  return listed;
}

/// Takes a roster that the overlay has brought, unless it is known or malformed.
void take_relayed_roster(internal::roster_entry& m, byte_view roster) {
  if (roster.empty()) return;
  msgpack_reader in{roster};
  in.array_exactly(2);
  const auto version = in.unsigned_integer(wire_number_max);
  if (m.version && (version < *m.version || (version == *m.version && !m.topics.empty()))) return;
  auto listed = read_roster_topics(in);
  if (!in.finish()) return;
  m.version = version;
  m.topics = std::move(listed);
}

} // namespace

topics::impl::domain_state* topics::impl::domain_with(const identity& domain, const identity& member) {
  const auto it = domains_.find(domain);
  return it == domains_.end() || !it->second.members.contains(member) ? nullptr : &it->second;
}

const digest& topics::impl::catalogue_of(const identity& domain) {
  auto& known = domains_.at(domain).catalogue;
  if (known) return *known;
  bytes all;
  for (const auto& [topic, a] : adverts_) {
    if (a.value.domain != domain) continue;
    append(all, topic.wire());
    for (int shift = 56; shift >= 0; shift -= 8) all.push_back(static_cast<std::byte>(a.value.version >> shift));
  }
  return known.emplace(blake2b_256(all));
}

std::vector<identity> topics::impl::nodes_of(const identity& domain, const identity& topic) const {
  std::vector<identity> nodes;
  const auto d = domains_.find(domain);
  if (d == domains_.end()) return nodes;
  for (const auto& [id, m] : d->second.members)
    if (m.topics.contains(topic)) nodes.push_back(id);
  return nodes;
}

// Sends the new roster to all members soon.
void topics::impl::roster_changed(const identity& domain, time_ms now) {
  const auto it = domains_.find(domain);
  if (it == domains_.end()) return;
  it->second.version = std::min(internal::rising_number::after(it->second.version, now), wire_number_max);
  const auto size = std::max(instances_.size(), logged_.size());
  const auto pause_ms = size > short_roster_max ? std::min(size, config_.instances_max) / 4 : 0;
  for (auto& [id, m] : it->second.members)
    if (!m.is_distant) tell_roster(it->second, m, std::max(now, m.sent_ms + pause_ms));
}

// Takes from the domain's view who is distant or away, and their rosters.
void topics::impl::follow_overlay(domain_state& d, time_ms now) {
  for (auto& [id, m] : d.members) {
    const auto found = d.view.overlay.find(id);
    const auto* seen = found == d.view.overlay.end() ? nullptr : &found->second;
    const bool was_distant = std::exchange(m.is_distant, seen && !seen->is_neighbour);
    if (m.is_distant && !was_distant) m.send_at = UINT64_MAX;
    if (!m.is_distant && was_distant) tell_roster(d, m, now);
    if (!m.is_away && (seen || was_distant)) m.heard_ms = now;
    m.is_away = seen && !seen->is_reachable;
    if (seen && seen->is_reachable) take_relayed_roster(m, seen->roster.view());
  }
}

// A distant node refuses the messages of a topic until it has our roster, and the overlay may be slower than they are.
void topics::impl::introduce(const instance& i, const identity& to, time_ms now, topics_effects& out) {
  auto& d = domains_.at(i.domain);
  if (d.view.overlay.empty() || instances_.size() > short_roster_max) return;
  if (const auto m = d.members.find(to); m != d.members.end() && m->second.sent != d.version)
    send_roster(i.domain, d, to, now, out);
}

std::vector<std::pair<identity, bytes>> topics::take_rosters() {
  std::vector<std::pair<identity, bytes>> changed;
  for (auto& [domain, d] : impl_->domains_) {
    if (d.taken == d.version || (d.taken != 0 && d.view.overlay.empty())) continue;
    d.taken = d.version;
    changed.emplace_back(domain, internal::encode_array(d.version, impl_->own_topics(domain)));
  }
  return changed;
}

void topics::impl::tell_roster(domain_state& d, internal::roster_entry& m, time_ms when) {
  m.send_at = when;
  m.retry_ms = config_.roster_retry_ms;
  d.due = std::min(d.due, when);
}

std::vector<identity> topics::impl::own_topics(const identity& domain) const {
  std::vector<identity> mine{internal::log_mark(), internal::every_log_mark()};
  std::set<identity> engines;
  for (const auto& [topic, i] : instances_) {
    if (i->domain != domain) continue;
    mine.push_back(topic);
    engines.insert(i->publishers.begin(), i->publishers.end());
  }
  engines.erase(self_);
  for (const auto& engine : engines)
    if (mine.size() < roster_topics_max) mine.push_back(host_mark(engine));
  for (const auto& [topic, mark] : logged_)
    if (const auto advert = adverts_.find(topic); advert != adverts_.end() && advert->second.value.domain == domain)
      if (!instances_.contains(topic) && mine.size() + internal::statement_kinds.size() < roster_topics_max)
        mine.push_back(mark);
  std::ranges::sort(mine);
  return mine;
}

std::vector<identity> topics::hosts_of(const identity& topic, const identity& publisher) const {
  const auto i = impl_->instances_.find(topic);
  if (i == impl_->instances_.end()) return {};
  if (i->second->publishers.contains(publisher)) return {impl_->self_};
  if (impl_->domain_with(i->second->domain, publisher)) return {publisher};
  return impl_->nodes_of(i->second->domain, host_mark(publisher));
}

void topics::impl::send_roster(const identity& domain, domain_state& d, const identity& to, time_ms now,
                               topics_effects& out) {
  auto& m = d.members.at(to);
  m.sent = d.version;
  m.sent_ms = now;
  m.lacks_digests = false;
  const auto known = m.version.value_or(0);
  auto listed = own_topics(domain);
  for (const auto kind : internal::statement_kinds)
    if (const auto& mark = digest_of(kind, domain); mark && listed.size() < roster_topics_max)
      listed.insert(std::ranges::lower_bound(listed, mark), mark);
  out.emplace_back(peer_message{to, internal::encode_array(topics_kind::roster, internal::topics_version, domain,
                                                           d.version, catalogue_of(domain), known, listed)});
}

void topics::impl::send_rosters(time_ms now, topics_effects& out) {
  for (auto& [domain, d] : domains_) {
    if (d.due > now) continue;
    want_catalogue(domain, d, now, out);
    std::vector<identity> silent;
    for (auto& [id, m] : d.members) {
      if (!m.is_away && d.view.overlay.contains(id)) m.heard_ms = now;
      if (m.version && m.heard_ms + config_.roster_life_ms <= now && !m.topics.empty()) silent.push_back(id);
      if (m.send_at > now) continue;
      send_roster(domain, d, id, now, out);
      m.send_at = m.is_distant ? UINT64_MAX : now + m.retry_ms;
      m.retry_ms = std::min(std::max(2 * m.retry_ms, config_.roster_retry_ms), config_.roster_retry_max_ms);
    }
    d.due = UINT64_MAX;
    for (const auto kind : internal::statement_kinds) want_statements(kind, domain, d, now, out);
    for (const auto& [id, m] : d.members)
      d.due = std::min({d.due, m.send_at, m.catalogue ? d.catalogue_at : UINT64_MAX});
    for (const auto& id : silent) d.members[id].topics.clear();
    if (silent.empty()) continue;
    for (auto& [topic, i] : instances_)
      if (i->domain == domain) refresh_members(*i, now, out);
  }
}

expected<unit> topics::impl::receive_roster(const identity& from, msgpack_reader& in, time_ms now,
                                            topics_effects& out) {
  const auto domain = internal::read_identity(in);
  const auto version = in.unsigned_integer(wire_number_max);
  const auto catalogue = internal::read_digest(in);
  const auto known = in.unsigned_integer(wire_number_max);
  auto listed = read_roster_topics(in);
  HANSE_CHECK(in.finish());
  auto* d = domain_with(domain, from);
  if (!d) return error{errc::permission_denied, "not a member of the domain"};
  auto& m = d->members[from];
  const bool is_first = !m.version;
  m.heard_ms = now;
  // The sender may take our acknowledgement to mean that we are not in its new topics. So if we are, it must get our
  // roster first.
  const auto is_news = [&](const identity& topic) {
    const auto i = instances_.find(topic);
    return i != instances_.end() && i->second->domain == domain && known < i->second->listed_in &&
           !m.topics.contains(topic);
  };
  if (version > m.version.value_or(0) && std::ranges::any_of(listed, is_news)) {
    m.version = version;
    send_roster(domain, *d, from, now, out);
  }
  out.emplace_back(peer_message{from, internal::encode_array(topics_kind::roster_ack, internal::topics_version, domain,
                                                             version, catalogue_of(domain))});
  compare_catalogue(domain, *d, from, catalogue, now, out);
  compare_statements(domain, *d, from, listed, now, out);
  m.roster_ms = now;
  if (known != d->version ||
      (is_first && digest_of(internal::statement_kind::keepings, domain))) { // it needs our roster, or its marks
    m.acked = 0;
    tell_roster(*d, m, is_first ? now : std::max(now, m.sent_ms + roster_again_ms));
  }
  if (m.version && version < *m.version) return ok();
  m.version = version;
  if (m.topics == listed && !is_first) return ok();
  std::set<identity> changed;
  std::ranges::set_symmetric_difference(m.topics, listed, std::inserter(changed, changed.end()));
  m.topics = std::move(listed);
  review_logs(changed, out);
  for (auto& [topic, i] : instances_)
    if (i->domain == domain && (changed.contains(topic) || changed.contains(i->holder_mark) || !i->knows_members))
      refresh_members(*i, now, out);
  return ok();
}

expected<unit> topics::impl::receive_ack(const identity& from, msgpack_reader& in, time_ms now, topics_effects& out) {
  const auto domain = internal::read_identity(in);
  const auto version = in.unsigned_integer(wire_number_max);
  const auto catalogue = internal::read_digest(in);
  HANSE_CHECK(in.finish());
  auto* d = domain_with(domain, from);
  if (!d) return error{errc::permission_denied, "not a member of the domain"};
  compare_catalogue(domain, *d, from, catalogue, now, out);
  auto& m = d->members[from];
  if (version > m.received && version <= d->version) {
    m.received = version;
    for (auto& [topic, i] : instances_)
      if (i->domain == domain) join_if_ready(*i, now, out);
  }
  if (version != d->version || m.acked == version || m.lacks_digests) return ok();
  m.acked = version;
  m.send_at = m.is_distant ? UINT64_MAX : now + config_.roster_refresh_ms;
  m.retry_ms = config_.roster_retry_ms;
  return ok();
}

// If a member knows other adverts than this node, it is asked for them soon.
void topics::impl::compare_catalogue(const identity& domain, domain_state& d, const identity& from,
                                     const digest& theirs, time_ms now, topics_effects& out) {
  auto& known = d.members[from].catalogue;
  if (theirs == catalogue_of(domain)) return known.reset();
  if (known == theirs) return;
  known = theirs;
  d.catalogue_tries = 0;
  want_catalogue(domain, d, now, out);
  d.due = std::min(d.due, d.catalogue_at);
}

// Asks the members in turn, because one of them may have left, or lie.
void topics::impl::want_catalogue(const identity& domain, domain_state& d, time_ms now, topics_effects& out) {
  if (d.catalogue_at > now) return;
  const auto differs = [](const auto& m) { return m.second.catalogue.has_value(); };
  if (std::ranges::none_of(d.members, differs)) return;
  const auto ours = catalogue_of(domain);
  for (auto& [id, m] : d.members)
    if (m.catalogue == ours || d.catalogue_tries == catalogue_tries_max) m.catalogue.reset();
  auto next = std::find_if(d.members.upper_bound(d.catalogue_asked), d.members.end(), differs);
  if (next == d.members.end()) next = std::ranges::find_if(d.members, differs);
  if (next == d.members.end()) return;
  d.catalogue_asked = next->first;
  d.catalogue_at = now + (std::uint64_t{config_.catalogue_ms} << std::max(d.catalogue_tries++, 3u)) / 8;
  out.emplace_back(
      peer_message{next->first, internal::encode_array(topics_kind::catalogue_want, internal::topics_version, domain)});
}

expected<unit> topics::impl::receive_catalogue_want(const identity& from, msgpack_reader& in, time_ms now,
                                                    topics_effects& out) {
  const auto domain = internal::read_identity(in);
  HANSE_CHECK(in.finish());
  auto* d = domain_with(domain, from);
  if (!d) return error{errc::permission_denied, "not a member of the domain"};
  auto& sent = d->catalogue_sent[from]; // only members get here
  if (sent != 0 && now < sent + config_.catalogue_ms / 2) return ok();
  sent = std::max<time_ms>(now, 1);
  std::vector<byte_view> wires;
  for (const auto& [topic, a] : adverts_)
    if (a.value.domain == domain) wires.push_back(a.wire);
  send_adverts(from, wires, out);
  return ok();
}

void topics::impl::send_adverts(const identity& to, const std::vector<byte_view>& wires, topics_effects& out) {
  for (std::size_t at = 0; at < wires.size(); at += adverts_in_message_max) {
    const auto some = std::span{wires}.subspan(at, std::min(adverts_in_message_max, wires.size() - at));
    out.emplace_back(peer_message{to, internal::encode_array(topics_kind::adverts, internal::topics_version, some)});
  }
}

// Stores a verified advert with a higher version than the known one. The node whose user has added it sends it to
// all members that are not distant. Returns false if there is no room.
bool topics::impl::take_advert(signed_topic_advert advert, const std::optional<identity>& from, time_ms now,
                               topics_effects& out) {
  const auto topic = advert.value.topic;
  const auto domain = advert.value.domain;
  const auto known = adverts_.find(topic);
  if (known == adverts_.end() && !take_place(advert.value, from.value_or(identity{}), now)) return false;
  if (known != adverts_.end()) places_.at(topic).is_named = is_named_topic(advert.value);
  // the topic moved to another domain
  if (known != adverts_.end() && known->second.value.domain != domain) remove(topic);
  adverts_[topic] = advert;
  for (auto& [id, state] : domains_) state.catalogue.reset();
  out.emplace_back(topic_known{advert});
  const auto d = domains_.find(domain);
  if (d == domains_.end()) return true;
  if (!from)
    for (const auto& [id, m] : d->second.members)
      if (!m.is_distant) send_adverts(id, {advert.wire}, out);
  subscribe_waiting(topic, now, out);
  follow_tags(advert.value, now, out);
  return true;
}

expected<unit> topics::impl::receive_adverts(const identity& from, msgpack_reader& in, time_ms now,
                                             topics_effects& out) {
  std::vector<byte_view> wires(in.array(adverts_in_message_max));
  for (auto& w : wires) w = in.blob(advert_size_max);
  HANSE_CHECK(in.finish());
  std::map<identity, std::vector<byte_view>> news; // by domain
  for (const auto w : wires) {
    const auto claim = read_topic_claim(w);
    const auto same = claim ? adverts_.find(claim->topic) : adverts_.end();
    if (same != adverts_.end() && equal(same->second.wire, w)) continue; // so no signature has to be verified
    auto advert = decode_topic_advert(w);
    if (!advert) {
      out.emplace_back(peer_faulted{from, advert.error()});
      return advert.error();
    }
    if (!domain_with(advert->value.domain, from)) continue;        // of a domain that we do not share
    if (advert->value.version > now + clock_skew_max_ms) continue; // no honest version could ever replace it
    const auto known = adverts_.find(advert->value.topic);
    if (known != adverts_.end() && !replaces(advert->value, known->second.value)) continue;
    const auto domain = advert->value.domain;
    if (take_advert(*std::move(advert), from, now, out)) news[domain].push_back(w);
  }
  for (const auto& [domain, fresh] : news)
    for (const auto& [id, m] : domains_.at(domain).view.overlay)
      if (m.is_neighbour && id != from) send_adverts(id, fresh, out);
  return ok();
}

std::optional<identity> topics::domain_of(byte_view body) const {
  msgpack_reader in{body};
  in.array(7);
  const auto kind = in.unsigned_integer();
  in.unsigned_integer();
  if (!in.good()) return {};
  if (kind == static_cast<std::uint8_t>(topics_kind::inner)) {
    const auto* advert = find(internal::read_identity(in));
    return in.good() && advert ? std::optional{advert->value.domain} : std::nullopt;
  }
  if (kind != static_cast<std::uint8_t>(topics_kind::adverts)) {
    const auto domain = internal::read_identity(in);
    return in.good() ? std::optional{domain} : std::nullopt;
  }
  if (in.array(adverts_in_message_max) == 0) return {};
  const auto claim = read_topic_claim(in.blob(advert_size_max));
  return in.good() && claim ? std::optional{claim->domain} : std::nullopt;
}

expected<unit> topics::receive(const identity& from, byte_view body, time_ms now, topics_effects& out) {
  msgpack_reader in{body};
  const auto fields = in.array(7);
  const auto kind = in.unsigned_integer();
  if (in.unsigned_integer() != internal::topics_version) in.fail(errc::bad_version);
  constexpr std::array<std::size_t, 9> field_counts{7, 5, 3, 3, 5, 3, 5, 5, 5};
  if (kind >= field_counts.size()) {
    in.fail(errc::bad_type);
  } else if (fields != field_counts[kind]) {
    in.fail(errc::bad_value);
  }
  if (!in.good()) return in.finish().error();
  switch (static_cast<topics_kind>(kind)) {
  case topics_kind::roster:
    return impl_->receive_roster(from, in, now, out);
  case topics_kind::roster_ack:
    return impl_->receive_ack(from, in, now, out);
  case topics_kind::adverts:
    return impl_->receive_adverts(from, in, now, out);
  case topics_kind::catalogue_want:
    return impl_->receive_catalogue_want(from, in, now, out);
  case topics_kind::inner:
    return impl_->receive_inner(from, in, now, out);
  case topics_kind::rulings_want:
  case topics_kind::rulings:
  case topics_kind::keepings:
  case topics_kind::replicas:
    return impl_->receive_statements(static_cast<topics_kind>(kind), from, in, now, out);
  }
  return errc::bad_type;
}

} // namespace hanse
