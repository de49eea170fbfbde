// The topics of a node: anti-entropy for the signed statements about them, which are rulings, keepings and the records
// of log replicas.
//
// For each kind, a roster has a digest of all valid statements of its sender. A node that has others asks for them:
//   rulings want 5  [domain]
//   rulings 6       [domain, digest, [ruling, …]]
//   keepings 7      [domain, purpose, [keeping, …]]
//   replicas 8      [domain, purpose, [record, …]]
// A node ignores the digest of a kind that it does not know, and sends none. So it never gets its messages.
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

using internal::statement_kind;
using internal::statements_purpose;
using internal::topics_kind;

namespace {

constexpr std::uint32_t statements_pause_ms = 100; ///< between two requests; it doubles with each try
constexpr std::uint32_t statements_tries_max = 10; ///< the next roster begins them again

struct statement_format {
  std::string_view digest_head;
  topics_kind message;
  std::size_t in_message_max;
};

constexpr internal::by_statement_kind<statement_format> statement_formats{{{
    {"hanse-replica-v1", topics_kind::replicas, 128},
    {"hanse-rulings-v1", topics_kind::rulings, 512},
    {"hanse-keepers-v1", topics_kind::keepings, 512},
}}};

bytes statements_body(statement_kind kind, const identity& domain, statements_purpose purpose, const identity& digest,
                      std::span<const byte_view> wires) {
  using internal::encode_array, internal::topics_version;
  if (kind != statement_kind::rulings)
    return encode_array(statement_formats[kind].message, topics_version, domain, purpose, wires);
  return purpose == statements_purpose::question
             ? encode_array(topics_kind::rulings_want, topics_version, domain)
             : encode_array(topics_kind::rulings, topics_version, domain, digest, wires);
}

} // namespace

bool has_replica_records(byte_view body) noexcept {
  msgpack_reader in{body};
  in.array(7);
  return in.unsigned_integer() == static_cast<std::uint8_t>(topics_kind::replicas) && in.good();
}

// --- what this node has ---

std::vector<byte_view> topics::impl::valid_statements(statement_kind kind, const identity& domain) const {
  switch (kind) {
  case statement_kind::replicas:
    return valid_replica_records(domain);
  case statement_kind::rulings:
    return valid_rulings(domain);
  case statement_kind::keepings:
    break;
  }
  return valid_keepings(domain);
}

// It looks like the identity of a group. Its first half names the kind, and the second one is a hash.
const identity& topics::impl::digest_of(statement_kind kind, const identity& domain) {
  auto& known = domains_.at(domain).statements[kind].digest;
  if (known) return *known;
  bytes all;
  for (const auto wire : valid_statements(kind, domain)) append(all, wire);
  auto hash = blake2b_256(all).bytes;
  std::ranges::copy(as_byte_view(statement_formats[kind].digest_head), hash.begin());
  return known.emplace(all.empty() ? identity{} : identity::trusted(identity_kind::composite, hash));
}

void topics::impl::note_change(statement_kind kind, const identity& domain) {
  if (const auto d = domains_.find(domain); d != domains_.end()) d->second.statements[kind].digest.reset();
}

std::vector<bytes> topics::statements_of(const identity& domain) const {
  std::vector<bytes> bodies;
  if (!impl_->domains_.contains(domain)) return bodies;
  for (const auto& topic : topics_of(domain))
    bodies.push_back(internal::encode_array(topics_kind::adverts, internal::topics_version,
                                            std::array{byte_view{find(topic)->wire}}));
  for (const auto kind : internal::statement_kinds)
    for (const auto wire : impl_->valid_statements(kind, domain))
      bodies.push_back(statements_body(kind, domain, statements_purpose::answer, internal::log_mark(), {&wire, 1}));
  return bodies;
}

// --- telling ---

void topics::impl::tell_digests(domain_state& d, bool only_in_overlay, time_ms now) {
  for (auto& [id, m] : d.members) {
    if (m.is_distant || (only_in_overlay && !d.view.overlay.contains(id))) continue;
    m.acked = 0;
    m.lacks_digests = true;
    tell_roster(d, m, std::min(m.send_at, std::max(now, m.sent_ms + statements_pause_ms)));
  }
}

void topics::impl::send_statements(statement_kind kind, const identity& to, const identity& domain,
                                   statements_purpose purpose, const std::vector<byte_view>& wires,
                                   topics_effects& out) {
  const auto digest = kind == statement_kind::rulings ? digest_of(kind, domain) : identity{};
  if (kind == statement_kind::rulings && purpose == statements_purpose::answer && !digest) return;
  std::size_t at = 0;
  do {
    const auto some = std::span{wires}.subspan(at, std::min(statement_formats[kind].in_message_max, wires.size() - at));
    at += some.size();
    out.emplace_back(peer_message{
        to, statements_body(kind, domain, at == wires.size() ? purpose : statements_purpose::news, digest, some)});
  } while (at < wires.size());
}

// --- asking ---

void topics::impl::compare_statements(const identity& domain, domain_state& d, const identity& from,
                                      std::set<identity>& listed, time_ms now, topics_effects& out) {
  for (const auto kind : internal::statement_kinds) {
    const auto found = std::ranges::find_if(listed, [kind](const identity& entry) {
      return entry.kind() == identity_kind::composite &&
             as_text(entry.wire()).substr(1).starts_with(statement_formats[kind].digest_head);
    });
    if (found == listed.end()) continue;
    const auto digest = listed.extract(found).value();
    auto& theirs = d.members.at(from).statements[kind];
    theirs.is_unanswered = false;
    if (theirs.digest == digest || digest == digest_of(kind, domain)) continue;
    theirs.digest = digest;
    theirs.tries = 0;
    auto& own = d.statements[kind];
    own.differs = true;
    own.ask_at = std::min(own.ask_at, now + statements_pause_ms);
    want_statements(kind, domain, d, now, out);
  }
}

// Asks the member with the fewest tries, because one of them may have left, or lie.
void topics::impl::want_statements(statement_kind kind, const identity& domain, domain_state& d, time_ms now,
                                   topics_effects& out) {
  auto& own = d.statements[kind];
  if (own.differs && own.ask_at <= now) {
    const auto ours = digest_of(kind, domain);
    const identity* next = nullptr;
    std::uint32_t fewest = statements_tries_max;
    for (auto& [id, m] : d.members) {
      auto& theirs = m.statements[kind];
      if (theirs.digest == ours) theirs.digest = {};
      if (theirs.tries == statements_tries_max && std::exchange(theirs.digest, {})) theirs.is_unanswered = true;
      if (!theirs.digest || theirs.tries >= fewest) continue;
      next = &id;
      fewest = theirs.tries;
    }
    own.differs = next != nullptr;
    if (own.differs) {
      own.ask_at = now + (std::uint64_t{statements_pause_ms} << d.members.at(*next).statements[kind].tries++);
      send_statements(kind, *next, domain, statements_purpose::question, {}, out);
    }
  }
  if (own.differs) d.due = std::min(d.due, own.ask_at);
}

// --- receiving ---

expected<internal::statement_fate> topics::impl::take_statement(statement_kind kind, const identity& domain,
                                                                byte_view wire, time_ms now, topics_effects& out) {
  switch (kind) {
  case statement_kind::replicas:
    return take_replica_record(domain, wire, now, out);
  case statement_kind::rulings:
    return take_ruling(domain, wire, now, out);
  case statement_kind::keepings:
    break;
  }
  return take_keeping(domain, wire, now, out);
}

expected<unit> topics::impl::receive_statements(topics_kind message, const identity& from, msgpack_reader& in,
                                                time_ms now, topics_effects& out) {
  const auto kind = message == topics_kind::replicas   ? statement_kind::replicas
                    : message == topics_kind::keepings ? statement_kind::keepings
                                                       : statement_kind::rulings;
  const auto domain = internal::read_identity(in);
  auto purpose = statements_purpose::question;
  if (message == topics_kind::rulings) internal::read_identity(in);
  if (kind != statement_kind::rulings)
    purpose = internal::read_number<statements_purpose>(in, statements_purpose::answer);
  const auto count_max = statement_formats[kind].in_message_max;
  std::vector<byte_view> wires(message == topics_kind::rulings_want ? 0 : in.array(count_max)), updates;
  for (auto& w : wires) w = in.blob(advert_size_max);
  if (message == topics_kind::rulings)
    purpose = wires.size() == count_max ? statements_purpose::news : statements_purpose::answer;
  HANSE_CHECK(in.finish());
  auto* d = domain_with(domain, from);
  if (d == nullptr) return error{errc::permission_denied, "not a member of the domain"};
  bool is_complete = purpose == statements_purpose::answer;
  for (const auto w : wires) {
    const auto fate = take_statement(kind, domain, w, now, out);
    if (!fate) {
      out.emplace_back(peer_faulted{from, fate.error()});
      return fate.error();
    }
    if (*fate == internal::statement_fate::taken) updates.push_back(w);
    is_complete = is_complete && *fate != internal::statement_fate::too_early;
  }
  auto& theirs = d->members.at(from).statements[kind];
  if (purpose == statements_purpose::question && now >= theirs.answer_at) {
    const auto ours = valid_statements(kind, domain);
    theirs.answer_at = now + statements_pause_ms / 2 + ours.size() / 4; // a long answer is given more rarely
    send_statements(kind, from, domain, statements_purpose::answer, ours, out);
  }
  if (is_complete && std::exchange(theirs.digest, {})) {
    d->statements[kind].ask_at = now;
    want_statements(kind, domain, *d, now, out);
    for (auto& [topic, i] : instances_)
      if (i->domain == domain) join_if_ready(*i, now, out);
  }
  if (updates.empty()) return ok();
  if (kind != statement_kind::keepings) {
    tell_digests(*d, kind == statement_kind::rulings, now);
    return ok();
  }
  // Publishers need the records of log replicas soon, so these do not wait for a request. In an overlay, they travel
  // from neighbour to neighbour. Elsewhere their signer has told everybody that it reaches.
  for (const auto& [id, other] : d->members)
    if (id != from && !other.is_distant && other.topics.contains(internal::log_mark()) &&
        (d->view.overlay.contains(id) || purpose == statements_purpose::answer))
      send_statements(kind, id, domain, statements_purpose::news, updates, out);
  return ok();
}

} // namespace hanse
