// Keeps the latest DomainAdvert of each domain and answers requests for it.
// On disk, the value under a domain's identity is one byte for the origin, followed by the advert.
#include "hanse/domains/config/domain_advert_store.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <variant>

namespace hanse {

namespace {

/// Asks for an advert above this version.
struct advert_ask {
  identity domain;
  std::uint64_t version = 0;
};
struct advert_tell {
  byte_view advert;
};
using store_body = std::variant<advert_ask, advert_tell>;

constexpr internal::message_format store_format{.first_kind = 1, .size_max = domain_advert_size_max + 16};
constexpr auto store_fields = overloaded{
    [](is<advert_ask> auto& m, const auto& f) { f(internal::field(m.domain, identity::decode), m.version); },
    [](is<advert_tell> auto& m, const auto& f) { f(internal::field(m.advert, domain_advert_size_max)); },
};
constexpr auto check_store_body = overloaded{
    [](const advert_ask&) { return errc::none; },
    [](const advert_tell& m) { return m.advert.empty() ? errc::truncated : errc::none; },
};

peer_message message_to(const identity& node, const store_body& body) {
  return {node, internal::encode_message(body, store_format, store_fields)};
}

domain_persist write_of(const signed_domain_advert& advert, domain_origin origin) {
  bytes value{static_cast<std::byte>(origin)};
  append(value, advert.wire);
  return {{to_bytes(advert.value.domain.wire()), std::move(value)}};
}

} // namespace

domain_advert_store::domain_advert_store(const domain_store_config& config, internal::standings_ptr nodes)
    : config_(config), bodies_(config.bodies, std::move(nodes)) {}

/// Evicts the oldest learned advert if the table is full. Returns false if there is none.
bool domain_advert_store::make_room(domain_store_effects& out) {
  if (entries_.size() < config_.domains_max) return true;
  auto oldest = entries_.end();
  for (auto i = entries_.begin(); i != entries_.end(); ++i)
    if (i->second.origin == domain_origin::learned &&
        (oldest == entries_.end() || i->second.order < oldest->second.order))
      oldest = i;
  if (oldest == entries_.end()) return false;
  out.push_back(domain_persist{{to_bytes(oldest->first.wire()), std::nullopt}});
  entries_.erase(oldest);
  return true;
}

expected<unit> domain_advert_store::put(signed_domain_advert advert, domain_origin origin, domain_store_effects& out) {
  const auto domain = advert.value.domain;
  const auto version = advert.value.version;
  auto i = entries_.find(domain);
  if (i != entries_.end()) {
    auto& known = i->second;
    if (origin > known.origin) {
      known.origin = origin;
      out.push_back(write_of(known.advert, origin));
    }
    const auto ours = known.advert.value.version;
    if (version < ours)
      return error{errc::stale, "version " + std::to_string(version) + ", and " + std::to_string(ours) + " is known"};
    if (version == ours)
      return error{errc::already_exists, equal(advert.wire, known.advert.wire) ? "" : "differs: the owner signed two"};
  } else {
    if (!make_room(out)) return errc::table_full;
    i = entries_.emplace(domain, entry{{}, origin, ++clock_}).first;
    asked_.erase(domain);
  }
  i->second.advert = std::move(advert);
  out.push_back(write_of(i->second.advert, i->second.origin));
  out.push_back(domain_changed{domain, version});
  return ok();
}

void domain_advert_store::release(const identity& domain) {
  if (const auto i = entries_.find(domain); i != entries_.end()) i->second.origin = domain_origin::learned;
}

const signed_domain_advert* domain_advert_store::find(const identity& domain) const noexcept {
  const auto i = entries_.find(domain);
  return i == entries_.end() ? nullptr : &i->second.advert;
}

std::vector<identity> domain_advert_store::domains() const {
  std::vector<identity> all;
  for (const auto& e : entries_) all.push_back(e.first);
  return all;
}

void domain_advert_store::ask(const identity& node, const identity& domain, domain_store_effects& out) {
  const auto* known = find(domain);
  if (!known) {
    if (asked_.size() >= config_.asked_max && !asked_.contains(domain)) asked_.erase(asked_.begin());
    asked_.insert(domain);
  }
  out.push_back(message_to(node, advert_ask{domain, known ? known->value.version : 0}));
}

void domain_advert_store::tell(const identity& node, const identity& domain, domain_store_effects& out) const {
  if (const auto* known = find(domain)) tell(node, known->wire, out);
}

void domain_advert_store::tell(const identity& node, byte_view advert, domain_store_effects& out) {
  out.push_back(message_to(node, advert_tell{advert}));
}

expected<unit> domain_advert_store::receive(const identity& from, byte_view body, time_ms now,
                                            domain_store_effects& out,
                                            const std::function<bool(const identity&)>& keeps) {
  HANSE_TRY(const auto decoded,
            internal::decode_message<store_body>(body, store_format, store_fields, check_store_body));
  // Charge the quota before checking signatures, which are the expensive part.
  if (const auto wait = bodies_.take(from, now))
    return error{errc::rate_limited, "domain adverts too often; again in " + std::to_string(wait) + " ms"};
  if (const auto* asked = std::get_if<advert_ask>(&decoded)) {
    const auto* known = find(asked->domain);
    if (known && known->value.version > asked->version) tell(from, asked->domain, out);
    if (known && known->value.version < asked->version) ask(from, asked->domain, out);
    return ok();
  }
  HANSE_TRY(auto advert, decode_domain_advert(std::get<advert_tell>(decoded).advert));
  const auto& domain = advert.value.domain;
  if (!find(domain) && !asked_.contains(domain) && !(keeps && keeps(domain)))
    return error{errc::not_found, "nobody here asked for that domain"};
  const auto taken = put(std::move(advert), domain_origin::learned, out);
  if (taken.code() == errc::already_exists && taken.error().detail.empty()) return ok();
  return taken;
}

expected<unit> domain_advert_store::restore(byte_view key, byte_view value) {
  if (value.empty()) return error{errc::bad_value, "domain advert"};
  const auto origin = value[0];
  if (origin > std::byte{static_cast<std::uint8_t>(domain_origin::kept)}) return error{errc::bad_value, "origin"};
  HANSE_TRY(auto advert, decode_domain_advert(value.subspan(1)));
  if (!equal(key, advert.value.domain.wire())) return error{errc::bad_value, "a domain advert under another key"};
  if (entries_.size() >= config_.domains_max) return errc::table_full;
  const auto domain = advert.value.domain;
  entries_.insert_or_assign(domain, entry{std::move(advert), static_cast<domain_origin>(origin), ++clock_});
  return ok();
}

} // namespace hanse
