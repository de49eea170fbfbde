// Encodes and decodes envelopes: one positional array, written without temporary buffers and read strictly. fault.cpp
// encodes fault bodies and trace ids. docs/reference/wire.md describes the layout.
#include "hanse/protocols/wire/envelope.hpp"

#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/internal/envelope_parts.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

using internal::field;

constexpr std::size_t trace_size = sizeof(trace_id::bytes);
constexpr std::size_t dep_size_max = 1 + 2 * (2 + identity::size_bytes) + 3 * 9;
constexpr std::size_t fixed_size_max =
    256; ///< everything except body, deps and protocol name; the maxima add up to 238

constexpr auto causal_dep_fields = [](auto& d, const auto& f) {
  f(d.source, d.destination, d.epoch, d.seq, d.expires_ms);
};
constexpr auto stream_fields = [](auto& s, const auto& f) {
  f(s.epoch, s.seq, internal::list_of(s.deps, causal_deps_max, causal_dep_fields));
};

/// The fields between source and id, except the trace id. The head ends after the required security.
constexpr auto head_fields = [](auto& e, const auto& f) {
  f(
      e.destination, e.protocol, field(e.ttl_ms, ttl_max_ms), field(e.routing.scope, scope_kind::domain),
      [&e](auto& codec) { internal::transfer_or_nil(codec, e.routing.domain); }, e.routing.trust_min,
      field(e.routing.rtt_max_ms, UINT32_MAX), e.transport.ordered, e.transport.reliable,
      field(e.transport.security, security_kind::encrypted));
};
constexpr auto own_fields = [](auto& e, const auto& f) {
  f(e.in_reply_to, field(e.kind, message_kind::fault), e.sent_ms, field(e.stream, stream_fields));
};

void write_envelope_head(msgpack_writer& out, const envelope& e) {
  assert(check(e) && e.source && e.destination);
  out.array(envelope_field_count);
  internal::write_values(out, envelope_version, e.source);
  head_fields(e, [&](const auto&... fields) { internal::write_values(out, fields...); });
}

void write_fields(msgpack_writer& out, const envelope& e) {
  own_fields(e, [&](const auto&... fields) { internal::write_values(out, fields...); });
  e.trace ? out.blob(e.trace.bytes) : out.nil();
}

template <class Write>
void write_to(bytes& out, Write write) {
  auto writer = msgpack_writer::appending_to(std::move(out));
  write(writer);
  out = std::move(writer).take();
}

trace_id read_trace(msgpack_reader& in) {
  trace_id trace;
  if (in.nil()) return trace;
  const auto data = in.blob_exactly(trace_size);
  copy_bytes(data, trace.bytes.data());
  if (in.good() && !trace) in.fail(errc::not_canonical); // no trace is written as nil
  return trace;
}

/// Reads the fields up to the source, which identifies the signer.
identity read_source(msgpack_reader& in) {
  internal::read_head(in, envelope_field_count, envelope_version);
  return internal::read_identity(in);
}

void read_envelope_head(msgpack_reader& in, envelope& e) {
  e.source = read_source(in);
  head_fields(e, [&](auto&&... fields) { internal::read_values(in, fields...); });
}

void read_fields(msgpack_reader& in, envelope& e) {
  own_fields(e, [&](auto&&... fields) { internal::read_values(in, fields...); });
  e.trace = read_trace(in);
}

expected<unit> check(const stream_position& stream) {
  if (stream.seq == 0 || stream.seq > wire_number_max || stream.epoch > wire_number_max)
    return error{errc::bad_value, "stream position"};
  if (stream.deps.size() > causal_deps_max) return error{errc::too_long, "causal dependencies"};
  for (const auto& dep : stream.deps) {
    if (dep.seq == 0 || dep.seq > wire_number_max || dep.epoch > wire_number_max || dep.expires_ms > wire_number_max)
      return error{errc::bad_value, "causal dependency"};
  }
  if (!std::ranges::is_sorted(stream.deps, std::ranges::less_equal{}))
    return error{errc::not_canonical, "causal dependencies out of order"};
  return ok();
}

} // namespace

expected<unit> check(const envelope& e) {
  const bool answers = e.kind == message_kind::reply || e.kind == message_kind::fault;
  if (e.idempotency_key() > wire_number_max) return error{errc::bad_value, "an idempotency key is below 2^63"};
  if (e.id == 0 || e.id > wire_number_max || e.in_reply_to > wire_number_max)
    return error{errc::bad_value, "message id"};
  if (e.kind != message_kind::ask && answers != (e.in_reply_to != 0))
    return error{errc::bad_value, "in_reply_to does not fit the kind"};
  if (e.sent_ms > wire_number_max) return error{errc::bad_value, "sending time"};
  if (e.ttl_ms == 0 || e.ttl_ms > ttl_max_ms) return error{errc::bad_value, "time to live"};
  if ((e.routing.scope == scope_kind::domain) == e.routing.domain.is_none())
    return error{errc::bad_value, "domain does not fit the scope"};
  if (e.stream) HANSE_CHECK(check(*e.stream));
  if (e.body.size() > body_size_max) return error{errc::too_long, "body"};
  return ok();
}

void internal::encode_head_to(bytes& out, const envelope& e) {
  write_to(out, [&e](auto& writer) { write_envelope_head(writer, e); });
}

void internal::encode_fields_to(bytes& out, const envelope& e) {
  write_to(out, [&e](auto& writer) { write_fields(writer, e); });
}

std::size_t internal::append_as_blob(bytes& out, const envelope& e) {
  const auto start = out.size();
  write_to(out, [&e](auto& writer) {
    write_envelope_head(writer, e);
    write_fields(writer, e);
    writer.unsigned_integer(e.id);
  });
  append_blob_head(out, e.body.size());
  const auto size = out.size() - start + e.body.size();
  const blob_head head{size};
  out.insert(out.begin() + static_cast<std::ptrdiff_t>(start), head.view().begin(), head.view().end());
  append(out, e.body.view());
  return size;
}

bool internal::same_head(const envelope& a, const envelope& b) noexcept {
  return a.destination == b.destination && a.source == b.source && a.ttl_ms == b.ttl_ms && a.protocol == b.protocol &&
         a.transport == b.transport && a.routing == b.routing;
}

std::size_t encoded_size_max(const envelope& e) noexcept {
  const auto deps = e.stream ? e.stream->deps.size() * dep_size_max : 0;
  return fixed_size_max + e.protocol.name.size() + deps + e.body.size();
}

std::size_t encode_to(bytes& out, const envelope& e) {
  const auto before = out.size();
  const auto needed = before + encoded_size_max(e);
  if (out.capacity() < needed)
    out.reserve(std::max(needed, before * 2)); // a plain reserve would not grow geometrically
  write_to(out, [&e](auto& writer) {
    write_envelope_head(writer, e);
    write_fields(writer, e);
    writer.unsigned_integer(e.id);
    writer.blob(e.body.view());
  });
  return out.size() - before;
}

bytes encode(const envelope& e) {
  bytes out;
  encode_to(out, e);
  return out;
}

expected<unit> internal::decode_envelope_to(const shared_bytes& wire, envelope& e) {
  msgpack_reader in{wire.view(), envelope_size_max};
  read_envelope_head(in, e);
  read_fields(in, e);
  e.id = in.unsigned_integer(wire_number_max);
  e.body = wire.slice(in.blob(body_size_max));
  HANSE_CHECK(in.finish());
  return hanse::check(e);
}

expected<envelope> decode_envelope(const shared_bytes& wire) {
  envelope e;
  HANSE_CHECK(internal::decode_envelope_to(wire, e));
  return e;
}

expected<envelope> internal::decode_head(byte_view head) {
  msgpack_reader in{head, envelope_size_max};
  envelope e;
  read_envelope_head(in, e);
  // The array goes on after the head, so the reader must find it truncated exactly at the end of the head.
  const auto end = in.good() ? in.finish().code() : errc::none;
  if (end != errc::truncated) return in.finish().error();
  return e;
}

expected<unit> internal::decode_fields(byte_view fields, envelope& e) {
  msgpack_reader in{fields, envelope_size_max};
  read_fields(in, e);
  return in.finish();
}

expected<identity> source_of(byte_view wire) {
  msgpack_reader in{wire, envelope_size_max};
  const auto source = read_source(in);
  if (!in.good()) return in.finish().error();
  return source;
}

expected<unit> check_time(const envelope& e, time_ms now) {
  if (now > e.expires_ms() && now - e.expires_ms() > clock_skew_max_ms) return errc::expired;
  if (e.sent_ms > now && e.sent_ms - now > clock_skew_max_ms) return errc::clock_skew;
  return ok();
}

void adjust_times(envelope& e, std::int64_t ahead_ms, std::int64_t error_ms) noexcept {
  const auto difference_ms = std::abs(ahead_ms);
  if (difference_ms - error_ms < clock_difference_min_ms) return;
  if (difference_ms > static_cast<std::int64_t>(clock_skew_max_ms)) return;
  e.sent_ms -= static_cast<time_ms>(ahead_ms + error_ms); // modulo 2^64, as are the differences
  if (e.stream)
    for (auto& d : e.stream->deps) d.expires_ms -= static_cast<time_ms>(ahead_ms - error_ms);
}

} // namespace hanse
