#include "fuzz/targets.hpp"

#include "hanse/crypto/signatures/composite.hpp"
#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/content/directory_manifest.hpp"
#include "hanse/domains/domain_message.hpp"
#include "hanse/domains/history/internal/log_message.hpp"
#include "hanse/domains/join/join_message.hpp"
#include "hanse/domains/membership/map_op.hpp"
#include "hanse/domains/migrations/stored_archive.hpp"
#include "hanse/domains/overlay/overlay_message.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/domains/storage/storage_receipt.hpp"
#include "hanse/domains/values/internal/value_message.hpp"
#include "hanse/protocols/blocklace/block.hpp"
#include "hanse/protocols/signed/sealed_record.hpp"
#include "hanse/protocols/topics/topic_advert.hpp"
#include "hanse/protocols/topics/topic_event.hpp"
#include "hanse/protocols/topics/topic_keeping.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"
#include "hanse/protocols/wire/unsigned_batch.hpp"
#include "hanse/transport/link/hello.hpp"
#include "hanse/transport/pool/address.hpp"
#include "hanse/transport/router/watch_table.hpp"
#include "protocols/samples.hpp"

#include <cstdlib>

namespace hanse::fuzz {

namespace {

template <auto Decode>
void reads(byte_view in) {
  static_cast<void>(Decode(in));
}

template <auto Decode>
void reads_shared(byte_view in) {
  static_cast<void>(Decode(shared_bytes::copy_of(in)));
}

template <auto Parse>
void reads_text(byte_view in) {
  static_cast<void>(Parse(as_text(in)));
}

/// Also checks that a value has one form only: what was read is written with the same bytes.
template <auto Decode>
void reads_canonical(byte_view in) {
  const auto value = Decode(in);
  if (value && encode(*value) != to_bytes(in)) std::abort();
}

void reads_envelope(byte_view in) {
  const auto value = decode_envelope(shared_bytes::copy_of(in));
  if (value && encode(*value) != to_bytes(in)) std::abort();
}

void reads_session_chunk(byte_view in) {
  const auto chunk = internal::decode_session_chunk(shared_bytes::copy_of(in));
  if (chunk && encode(*chunk) != to_bytes(in)) std::abort();
}

void reads_payload(byte_view in) {
  if (auto sealed = read_payload(shared_bytes::copy_of(in))) {
    // A changed payload has a wrong signature, but a peer could sign it. So its messages are decoded in any case.
    const auto bursts = decode_bursts(*sealed);
    for (const auto& burst : bursts ? std::span{*bursts} : std::span<const opened_burst>{}) {
      const auto& m = burst.message;
      const auto covers = [&m](const delegation& d) { return d.engine == m.source && d.until_ms >= m.expires_ms(); };
      if (m.source != sealed->source && std::ranges::none_of(sealed->delegations, covers)) std::abort();
    }
    static_cast<void>(open(*std::move(sealed)));
  }
  static_cast<void>(open_unsigned(shared_bytes::copy_of(in)));
}

void reads_fork_proof(byte_view in) {
  key_event_verifier verifier;
  static_cast<void>(decode_fork_proof(in, verifier));
}

void reads_map_op(byte_view in) {
  if (decode_map_op(in)) static_cast<void>(value_in(in));
}

/// Also checks that the signatures that were read give the same bytes again.
void reads_evidence(byte_view in) {
  const auto proof = evidence::decode(in);
  if (proof && evidence::combine(proof->group(), proof->split())->wire() != to_bytes(in)) std::abort();
}

} // namespace

std::vector<target> decoders() {
  return {
      {"envelope", reads_envelope},
      {"payload", reads_payload},
      {"fault", reads<decode_fault>},
      {"signature", reads<decode_message_signature>},
      {"composite", reads<decode_composite>},
      {"evidence", reads_evidence},
      {"sealed", reads_canonical<decode_sealed_record>},
      {"node_advert", reads<decode_node_advert>},
      {"engine_advert", reads<decode_engine_advert>},
      {"adverts", reads<decode_adverts>},
      {"topic_advert", reads<decode_topic_advert>},
      {"domain_advert", reads<decode_domain_advert>},
      {"unicast_control", reads_canonical<decode_unicast_control>},
      {"session_chunk", reads_session_chunk},
      {"session_hello", reads_canonical<internal::decode_session_hello>},
      {"monitor", reads<decode_monitor_message>},
      {"event", reads_shared<decode_event>},
      {"parcel", reads_shared<read_parcel>},
      {"fork_proof", reads_fork_proof},
      {"block", reads_shared<decode_block>},
      {"map_op", reads_map_op},
      {"manifest", reads<decode_manifest>},
      {"receipt", reads<decode_receipt>},
      {"block_message", reads<decode_block_message>},
      {"domain_message", reads_canonical<decode_lattice_body>},
      {"join_message", reads_canonical<decode_join_body>},
      {"overlay_message", reads_canonical<decode_overlay_message>},
      {"bulletin", reads<decode_bulletin>},
      {"archive_segment",
       [](byte_view in) {
         static_cast<void>(internal::decode_archive_segment(test::id(1), shared_bytes::copy_of(in)));
       }},
      {"log_message", reads_canonical<internal::decode_log_message>},
      {"value_message", reads_canonical<internal::decode_value_message>},
      {"value_entry", [](byte_view in) { static_cast<void>(internal::read_entry({}, in)); }},
      {"topic_keeping", reads<decode_topic_keeping>},
      {"replica_record", reads<decode_replica_record>},
      {"hello", reads<decode_hello>},
      {"bye", reads<decode_bye>},
      {"address", [](byte_view in) { static_cast<void>(parse_transport_address(as_text(in))); }},
      {"ticket", reads_text<parse_ticket>},
      {"urn", reads_text<parse_eris_urn>},
  };
}

} // namespace hanse::fuzz
