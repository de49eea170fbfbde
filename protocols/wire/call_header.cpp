#include "hanse/protocols/wire/call_header.hpp"

#include "hanse/protocols/wire/burst.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::array call_magic{std::byte{0xc1}, std::byte{'h'}, std::byte{'c'}, std::byte{1}}; // msgpack reserves 0xc1
constexpr std::size_t call_prefix_size = call_magic.size() + 2;                                 // with the length
constexpr std::size_t call_field_count = 7;
constexpr std::size_t call_header_capacity = 128; ///< bytes; enough for a header without lineages and type names
constexpr std::size_t deadline_field = 13, form_field = 14;
constexpr std::size_t call_field_count_max = 15; ///< nodes of 0.9 refuse more

void write_reference(msgpack_writer& out, const reference& r) {
  if (r)
    out.blob(r.bytes);
  else
    out.nil();
}

reference read_reference(msgpack_reader& in) {
  reference r;
  if (!in.nil()) copy_bytes(in.blob_exactly(r.bytes.size()), r.bytes.data());
  return r;
}

void write_optional_identity(msgpack_writer& out, const identity& id) {
  if (id)
    out.blob(id.wire());
  else
    out.nil();
}

identity read_optional_identity(msgpack_reader& in) {
  if (in.nil()) return {};
  const auto id = identity::decode_unchecked(in.blob_exactly(identity::size_bytes));
  if (!id) in.fail(id.error());
  return id ? *id : identity{};
}

void write_lineage(msgpack_writer& out, const internal::lineage& named) {
  out.array(1 + named.namers.size());
  out.unsigned_integer(named.hops);
  for (const auto& namer : named.namers) {
    out.array(2);
    write_optional_identity(out, namer.id);
    write_optional_identity(out, namer.node);
  }
}

internal::lineage read_lineage(msgpack_reader& in) {
  const auto count = in.array(1 + internal::namers_max);
  if (count == 0) in.fail(errc::bad_value);
  internal::lineage named{.hops = static_cast<std::uint16_t>(in.unsigned_integer(UINT16_MAX))};
  for (std::size_t i = 1; i < count; ++i) {
    in.array_exactly(2);
    named.add(internal::party{read_optional_identity(in), read_optional_identity(in)});
  }
  if (!named) named.hops = 0;
  return named;
}

void write_lineages(msgpack_writer& out, const call_header& h) {
  write_lineage(out, h.named);
  out.array(h.passed.size());
  for (const auto& [at, named] : h.passed) {
    out.array(2);
    write_optional_identity(out, at);
    write_lineage(out, named);
  }
}

void read_lineages(msgpack_reader& in, call_header& h) {
  h.named = read_lineage(in);
  for (auto count = in.array(internal::passed_handles_max + 1); count > 0; --count) {
    in.array_exactly(2);
    const auto at = read_optional_identity(in);
    internal::note_passed(h.passed, at, read_lineage(in));
  }
}

/// Precondition: `h` is the default header.
expected<unit> read_call_header(byte_view header, call_header& h) {
  msgpack_reader in{header};
  const auto count = in.array(call_field_count_max);
  h.kind = static_cast<call_kind>(in.unsigned_integer(static_cast<std::uint8_t>(call_kind::sibling)));
  h.target = read_reference(in);
  if (in.peek() == token_kind::blob) {
    HANSE_TRY(const auto at, identity::decode_unchecked(in.blob_exactly(identity::size_bytes)));
    h.sender = actor_address{at};
  } else if (in.boolean()) {
    h.sender = actor_address{};
  }
  const auto sender = read_reference(in);
  if (h.sender) h.sender->ref = sender;
  h.handler = in.unsigned_integer();
  if (!in.nil()) h.types = std::string{in.text(call_types_size_max)};
  h.transfer = read_reference(in);
  const bool has_position = count >= call_field_count + 2;
  if (has_position) h.position = {in.unsigned_integer(wire_number_max), in.unsigned_integer(wire_number_max)};
  const bool has_lineages = count >= call_field_count + 4;
  if (has_lineages) read_lineages(in, h);
  const bool has_durable_call = count >= call_field_count + 6;
  if (has_durable_call)
    h.question = {in.unsigned_integer(wire_number_max), static_cast<std::uint32_t>(in.unsigned_integer(UINT32_MAX))};
  const auto known = call_field_count + (has_position ? 2 : 0) + (has_lineages ? 2 : 0) + (has_durable_call ? 2 : 0);
  for (auto i = known; i < count; ++i) {
    if (i == deadline_field && in.peek() == token_kind::boolean)
      h.has_deadline = in.boolean();
    else if (i == form_field && in.peek() == token_kind::unsigned_integer)
      h.form = static_cast<call_form>(in.unsigned_integer(static_cast<std::uint8_t>(call_form::burst)));
    else
      (void)in.raw();
  }
  return in.finish();
}

} // namespace

bytes encode(const call_header& h) {
  auto out = msgpack_writer::with_capacity(call_header_capacity);
  out.raw(call_magic);
  out.raw(std::array<std::byte, 2>{}); // the length is filled in last
  const bool has_form = h.form != call_form::with_result;
  const bool has_deadline = has_form || h.has_deadline;
  const bool has_durable_call = h.question || has_deadline;
  const bool has_lineages = has_durable_call || h.named || !h.passed.empty();
  const bool has_position = has_lineages || h.position.number != 0;
  out.array(call_field_count + (has_position ? 2 : 0) + (has_lineages ? 2 : 0) + (has_durable_call ? 2 : 0) +
            (has_deadline ? 1 : 0) + (has_form ? 1 : 0));
  out.unsigned_integer(static_cast<std::uint8_t>(h.kind));
  write_reference(out, h.target);
  if (h.sender && h.sender->at)
    out.blob(h.sender->at.wire());
  else
    out.boolean(h.sender.has_value());
  write_reference(out, h.sender ? h.sender->ref : reference{});
  out.unsigned_integer(h.handler);
  if (h.types)
    out.text(*h.types);
  else
    out.nil();
  write_reference(out, h.transfer);
  if (has_position) {
    out.unsigned_integer(h.position.number);
    out.unsigned_integer(h.position.previous);
  }
  if (has_lineages) write_lineages(out, h);
  if (has_durable_call) {
    out.unsigned_integer(h.question.conversation);
    out.unsigned_integer(h.question.index);
  }
  if (has_deadline) out.boolean(h.has_deadline);
  if (has_form) out.unsigned_integer(static_cast<std::uint8_t>(h.form));
  auto body = std::move(out).take();
  const auto size = body.size() - call_prefix_size;
  body[call_magic.size()] = static_cast<std::byte>(size >> 8);
  body[call_magic.size() + 1] = static_cast<std::byte>(size);
  return body;
}

expected<call_header> decode_call_header(byte_view header) {
  call_header h;
  HANSE_CHECK(read_call_header(header, h));
  return h;
}

std::optional<errc> screen_number(message_kind kind, const outbox_position& position, std::uint64_t last) {
  using internal::rising_number;
  if (!rising_number::is_later(position.number, last)) return kind == message_kind::ask ? errc::replayed : errc::none;
  if (rising_number::is_later(position.previous, last)) return errc::queue_full;
  return std::nullopt;
}

bool internal::may_pass(errc code) {
  constexpr std::array passing{errc::timed_out,  errc::expired,         errc::in_doubt,    errc::no_route,
                               errc::no_address, errc::unreachable,     errc::link_closed, errc::queue_full,
                               errc::table_full, errc::wrong_recipient, errc::engine_down, errc::cancelled,
                               errc::not_hosted, errc::clock_skew};
  return std::ranges::find(passing, code) != passing.end();
}

call_parts split_call(byte_view body) {
  if (body.size() <= call_prefix_size || body[0] != call_magic[0] || !equal(body.first(call_magic.size()), call_magic))
    return {{}, body};
  const auto size = std::to_integer<std::size_t>(body[call_magic.size()]) << 8 |
                    std::to_integer<std::size_t>(body[call_magic.size() + 1]);
  const auto rest = body.subspan(call_prefix_size);
  if (size == 0 || size > rest.size()) return {{}, body};
  return {rest.first(size), rest.subspan(size)};
}

expected<internal::checked_call> internal::read_call(byte_view body) {
  const auto [encoded, arguments] = split_call(body);
  checked_call call{{}, arguments, !encoded.empty()};
  if (!call.has_header) return call;
  HANSE_CHECK(read_call_header(encoded, call.header));
  if (call.header.kind == call_kind::call && !split_call(arguments).header.empty())
    return error{errc::bad_value, "a call has at most one header"};
  return call;
}

bool has_call_header(const envelope& e, std::size_t count) {
  bool found = false;
  for_each_in_burst(e, count, [&found](message_id, byte_view body) { found |= !split_call(body).header.empty(); });
  return found;
}

bool has_lineage(const envelope& e, std::size_t count) {
  bool found = false;
  byte_view last; // the messages of a burst mostly share their header
  for_each_in_burst(e, count, [&](message_id, byte_view body) {
    const auto header = split_call(body).header;
    if (header.empty() || equal(header, std::exchange(last, header))) return;
    if (msgpack_reader{header}.array(call_field_count_max) < call_field_count + 4) return;
    const auto h = decode_call_header(header);
    found |= !h || h->named || !h->passed.empty() || h->question;
  });
  return found;
}

bool ttl_is_deadline(const envelope& request) {
  const auto call = internal::read_call(request.body.view());
  return call && call->has_deadline();
}

expected<unit> remove_call_header(envelope& e) {
  HANSE_TRY(const auto call, internal::read_call(e.body.view()));
  return internal::remove_header(e, call);
}

expected<unit> internal::remove_header(envelope& e, const checked_call& call) {
  if (!call.has_header) return ok();
  const auto& h = call.header;
  if (h.kind != call_kind::call || h.target || h.types || h.transfer || h.form == call_form::burst)
    return error{errc::unsupported_version, "only a C++ engine takes this message"};
  e.body = e.body.slice(call.arguments);
  return ok();
}

bool is_call(const envelope& e, std::size_t count) {
  if (count > 1) return has_call_header(e, count); // only calls travel in bursts
  const auto h = decode_call_header(split_call(e.body.view()).header);
  return h && h->kind == call_kind::call;
}

} // namespace hanse
