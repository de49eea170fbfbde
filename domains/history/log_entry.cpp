// Opens and verifies the entries of a log.
#include "hanse/domains/history/internal/log_entry.hpp"

#include "hanse/crypto/migrations/batch_0_1.hpp"
#include "hanse/domains/history/event_content.hpp"

namespace hanse::internal {

namespace {

expected<topic_event> event_at(const event_parcel& parcel, std::size_t place) {
  return decode_event(parcel.wire.slice(parcel.events[place]));
}

bool has_signature_of_0_1(const event_parcel& p) {
  if (!p.batch.salts.empty()) return bool{verify_batch_0_1(p.publisher, p.ids, p.batch.salts, p.batch.signature)};
  const auto* proof = std::get_if<batch_proof>(&p.alone.value);
  return proof && verify_proof_0_1(p.publisher, p.ids[0], *proof);
}

} // namespace

expected<entry_ptr> open_entry(const identity& topic, const chain_range& range,
                               std::shared_ptr<const event_parcel> parcel, large_body large) {
  const error misfit{errc::bad_value, "a parcel lacks the events that its entry names"};
  if (range.first == 0 || range.last < range.first || parcel->publisher != range.chain.publisher) return misfit;
  const auto count = range.last - range.first + 1;
  if (count > parcel->events.size()) return misfit;
  log_entry entry{.range = range, .parcel = parcel, .large = std::move(large)};
  entry.events.reserve(count);
  entry.places.reserve(count);
  std::map<chain_key, std::uint64_t> needs;
  const auto need = [&](const auto& watermark) {
    if (watermark.chain != range.chain) needs[watermark.chain] = std::max(needs[watermark.chain], watermark.seq);
  };
  for (std::uint32_t place = 0; place < parcel->events.size() && entry.events.size() < count; ++place) {
    HANSE_TRY(auto e, event_at(*parcel, place));
    if (e.mode == event_mode::unreliable || e.chain != range.chain || e.seq != range.first + entry.events.size())
      continue;
    if (e.topic != topic || (!entry.places.empty() && e.previous != parcel->ids[entry.places.back()])) return misfit;
    const bool has_large_body = e.seq == range.last && !entry.large.content.empty();
    if (is_event_content(e.body.view()) != has_large_body) return misfit;
    if (has_large_body) e.body = entry.large.content;
    for (const auto& dep : e.deps) need(dep);
    for (const auto& watermark : e.seen) need(watermark);
    entry.places.push_back(place);
    entry.events.push_back(std::move(e));
  }
  if (entry.events.size() != count) return misfit;
  for (const auto& [chain, seq] : needs) entry.needs.push_back({chain, seq});
  return entry_ptr{std::make_shared<const log_entry>(std::move(entry))};
}

expected<entry_ptr> open_entry(const identity& topic, packed_entry packed) {
  HANSE_TRY(auto parcel, read_parcel(packed.parcel));
  return open_entry(topic, packed.range, std::make_shared<const event_parcel>(std::move(parcel)),
                    std::move(packed.large));
}

entry_ptr gap_entry(const chain_range& range, gap_reason reason, time_ms at_ms) {
  return std::make_shared<const log_entry>(log_entry{.range = range, .gap = reason, .gap_ms = at_ms});
}

expected<unit> verify_signature(const log_entry& entry, event_verifier& verifier) {
  auto verified = verify_parcel(*entry.parcel, verifier);
  return !verified && has_signature_of_0_1(*entry.parcel) ? ok() : verified;
}

expected<eris_capability> capability_of(const large_body& large, eris_block_size block_size) {
  eris_encoder encoder{block_size, large.secret, [](const digest&, byte_view) { return ok(); }};
  HANSE_CHECK(encoder.update(large.content.view()));
  return encoder.finish();
}

expected<unit> verify_large_body(const log_entry& entry) {
  if (entry.large.content.empty()) return ok();
  HANSE_TRY(const auto event, event_at(*entry.parcel, entry.places.back()));
  HANSE_TRY(const auto named, decode_event_content(event.body.view()));
  HANSE_TRY(const auto capability, capability_of(entry.large, named.block_size));
  if (capability != named) return error{errc::bad_checksum, "a large body is not the one that its event names"};
  return ok();
}

} // namespace hanse::internal
