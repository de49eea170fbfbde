#include "hanse/transport/carriers/spool.hpp"

#include "hanse/protocols/wire/codec.hpp"

#include <algorithm>

namespace hanse {

expected<unit> spool_inbox::restore(byte_view key, byte_view value) {
  if (key.size() != digest::size_bytes) return error{errc::bad_value, "bundle record"};
  digest id;
  std::copy(key.begin(), key.end(), id.bytes.begin());
  msgpack_reader in{value};
  const auto expires = in.unsigned_integer(wire_number_max);
  HANSE_CHECK(in.finish());
  if (seen_.contains(id)) return errc::already_exists;
  shares_.restore({});
  seen_[id] = {};
  by_expiry_.insert({expires, id});
  return ok();
}

void spool_inbox::scanned(const std::vector<std::string>& names, time_ms now, std::vector<spool_effect>& out) {
  std::size_t looked = 0;
  for (const auto& text : names) {
    if (++looked > spool_files_max || open_.size() >= bundles_open_max) return;
    const auto name = parse_bundle_name(text);
    if (!name || name->recipient != self_.identity() || open_.contains(text)) continue;
    if (name->expires_ms + clock_skew_max_ms < now) {
      refuse(text, errc::expired, true, out);
      continue;
    }
    open_.emplace(text, std::nullopt);
    out.push_back(spool_read{text});
  }
}

void spool_inbox::refuse(const std::string& name, error why, bool useless, std::vector<spool_effect>& out) {
  open_.erase(name);
  out.push_back(spool_refused{name, std::move(why)});
  if (useless) out.push_back(spool_remove{name});
}

void spool_inbox::content(const std::string& name, byte_view data, time_ms now, std::vector<spool_effect>& out) {
  const auto it = open_.find(name);
  if (it == open_.end() || it->second) return;
  // A file that is still being copied does not match its name yet. It is read again at the next scan.
  if (blake2b_256(data) != parse_bundle_name(name)->file) return refuse(name, errc::bad_checksum, false, out);
  auto b = open_bundle(self_, data);
  if (!b) return refuse(name, b.error(), true, out);
  if (b->expires_ms + clock_skew_max_ms < now) return refuse(name, errc::expired, true, out);
  if (b->created_ms > now + clock_skew_max_ms) return refuse(name, errc::clock_skew, false, out);
  if (seen_.contains(b->id)) return refuse(name, errc::replayed, true, out);
  if (!shares_.take(b->sender)) return refuse(name, errc::table_full, false, out);
  // The digest is kept for as long as this function would accept the bundle.
  const time_ms until = b->expires_ms + clock_skew_max_ms;
  seen_[b->id] = b->sender;
  by_expiry_.insert({until, b->id});
  msgpack_writer value;
  value.unsigned_integer(until);
  std::vector<key_value_write> writes;
  writes.push_back({to_bytes(b->id.view()), std::move(value).take()});
  it->second = std::move(*b);
  out.push_back(spool_persist{name, std::move(writes)});
}

void spool_inbox::persisted(const std::string& name, std::vector<spool_effect>& out) {
  const auto it = open_.find(name);
  if (it != open_.end() && it->second) out.push_back(spool_deliver{name, *it->second});
}

void spool_inbox::handled(const std::string& name, std::vector<spool_effect>& out) {
  if (open_.erase(name) != 0) out.push_back(spool_remove{name});
}

void spool_inbox::tick(time_ms now, std::vector<spool_effect>& out) {
  std::vector<key_value_write> erased;
  while (!by_expiry_.empty() && by_expiry_.begin()->first < now) {
    erased.push_back({to_bytes(by_expiry_.begin()->second.view()), std::nullopt});
    shares_.give_back(seen_.extract(by_expiry_.begin()->second).mapped());
    by_expiry_.erase(by_expiry_.begin());
  }
  if (!erased.empty()) out.push_back(spool_persist{{}, std::move(erased)});
}

void spool_outbox::wrote(const bundle_name& name, std::size_t size) {
  if (!sizes_.emplace(to_string(name), size).second) return;
  bytes_ += size;
  ++per_recipient_[name.recipient];
}

void spool_outbox::forget(std::map<std::string, std::size_t>::iterator which) {
  bytes_ -= which->second;
  const auto count = per_recipient_.find(parse_bundle_name(which->first)->recipient);
  if (--count->second == 0) per_recipient_.erase(count);
  sizes_.erase(which);
}

spool_outbox::ended spool_outbox::scanned(const std::vector<std::string>& names, time_ms now) {
  const std::set<std::string> there{names.begin(), names.end()};
  ended result;
  for (auto it = sizes_.begin(); it != sizes_.end();) {
    const auto here = it++;
    const bool is_there = there.contains(here->first);
    if (is_there && parse_bundle_name(here->first)->expires_ms + clock_skew_max_ms >= now) continue;
    (is_there ? result.expired : result.carried).push_back(here->first);
    forget(here);
  }
  return result;
}

expected<unit> spool_outbox::admits(const identity& recipient, std::size_t size) const {
  if (sizes_.size() >= quota_.files_max) return error{errc::queue_full, "bundles in the spool"};
  if (bytes_ + size > quota_.bytes_max) return error{errc::queue_full, "bytes in the spool"};
  const auto it = per_recipient_.find(recipient);
  if (it != per_recipient_.end() && it->second >= quota_.files_per_recipient_max)
    return error{errc::queue_full, "bundles for this node"};
  return ok();
}

} // namespace hanse
