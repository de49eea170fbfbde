#include "hanse/protocols/wire/call_header.hpp"

#include "hanse/protocols/wire/burst.hpp"

#include <algorithm>

// A node sends call headers only to nodes whose advert lists `hanse.actors`. A body may begin with a call header: the
// bytes `c1 68 63 01`, a length of two bytes (big-endian), and an array of that length. The arguments follow it. A
// reader skips fields that it does not know, up to 15 fields in all. It refuses a call with a second header
// (`bad_value`).
//
//   #   field               meaning, with the type in parentheses
//   0   kind                (uint) see the next table
//   1   target              (nil or bin 16) a reference of the destination node; nil for an engine
//   2   sender              (false, true or identity) no sender; the source of the envelope; or another engine or node
//   3   sender's reference  (nil or bin 16) at that node
//   4   handler             (uint) two hashes of the type names
//   5   types               (nil or text ≤ 4096) the names themselves with semicolons between them; the answer then
//                             names its types, too
//   6   transfer            (nil or bin 16) the name of the pieces that hold the arguments
//   7   number              (uint) optional, with 8: the number of a durable engine's reliable message. Its low 52 bits
//                             follow the sender's microseconds, and the others count those of its restores at which all
//                             nodes that it knew advertised `hanse.actors/1.2`, and all later ones. It is later than
//                             another if it is higher, or its low bits are
//   8   previous            (uint) the number of its last message to this destination that has no outcome yet, or 0
//   9   named               (lineage) optional, with 10: the namers of the receiver. Fields 7 and 8 are then 0 if the
//                             sender is not durable
//   10  passed              (array ≤ 33 of [identity or nil, lineage]) the namers of the sender and of each handle in
//                             the body, listed by its engine or node; nil stands for all of them
//   11  conversation        (uint) optional, with 12: the ask is the question of a durable object, or the message
//                             answers one. 0 means none
//   12  index               (uint) of the question in that conversation
//   13  deadline            (bool) optional: the ask's time to live is its caller's deadline. The same holds for every
//                             ask without a header
//   14  form                (uint) optional: with 1, a reliable tell is handled when it leaves the mailbox. With 2, it
//                             is also a burst: the arguments of up to 128 calls follow, each as bin. Only a receiver
//                             that has answered a probe with `[true]` gets bursts
//
// Field 4 holds two 32-bit FNV-1a hashes of the type names, which are joined by commas. One hash covers the names as
// they are. The other covers them without namespaces, and with `#` for each number type.
//
// A *lineage* is `[hops, [id, node]…]` with a uint ≤ 65,535 and up to 16 *namers*, the parties of the delegation chain.
// Nil in place of an identity stands for an unknown one. An *error* is
// `[fault body as bin, a body with the caf::error as bin]`; either may be empty.
//
//   kind                      after the header, and the meaning below it
//   0 call                    arguments or results
//   1 failure                 error
//                             a reply: the handler returned this
//   2 probe, 3 barrier        nothing
//                             an ask that is answered at once, or when the actor has handled all earlier messages
//   4 link, 5 unlink, 6 exit  for exit: error
//                             an ask in the name of the sender
//   7 hold, 8 release         up to 4096 references
//                             the source node uses them, or has stopped; a hold lasts an hour
//   9 down                    error
//                             the actor `target` of the source node has ended
//   10 piece                  [number, bin ≤ 262,144]
//                             an ask with a part of the arguments of `transfer`
//   11 answer                 nothing, or [fault body as bin, results as bin]; after a fault, the results are empty or
//                               [outcome]
//                             a reply: the question is accepted; or a reliable tell with its outcome
//   12 sibling                [word, change, key, number, index, count, bin]
//                             a tell with a part of what engines that share keys tell each other
//
// Pieces have the protocol `hanse.actors/1.0`. Those of the answer to an ask without a header have `hanse.answers/1.0`,
// which a caller refuses unless it can put them together. So do those of an answer to an engine without protocols.
//
// The source of a CAF stream numbers its messages from 1 in field 7. If they are unreliable, it sends a probe behind
// them, with the last number and the argument `[the reader's flow id]`. The reader's node answers with the fault
// `truncated` if it lacks one of them.
//
// A durable engine numbers its reliable messages by its clock in microseconds. A message keeps its number when it is
// repeated in another stream. The receiver remembers a sender for 14 days, and settles these messages without handling
// them:
//
//   the message                                       is settled with
//   has a number that the receiver has handled        success, or `replayed` for an ask
//   has a previous that the receiver has not handled  `queue_full`
//   is older than the receiver remembers              `in_doubt`
//
// After each 4 MiB of unreliable tells to an engine, an actor or a member of a domain, a node sends that receiver a
// barrier without a sender. It holds further tells back while 16 MiB have no answer. Any fault but `queue_full` counts
// as an answer.
//
// A reply `[size]` sets a smaller window. A barrier with 1 in field 4 asks for that reply at once, and confirms
// nothing. If too much waits for an engine already, its node answers an ask with the fault `queue_full`.
//
// An answer whose field 4 is not 0 has nothing after the header. In a tell it is a notice
// (protocols/turn/internal/stored_answers.hpp). In a reply, the value 1 says that the engine understands notices.

namespace hanse {

namespace {

constexpr std::array call_magic{std::byte{0xc1}, std::byte{'h'}, std::byte{'c'}, std::byte{1}}; // msgpack reserves 0xc1
constexpr std::size_t call_prefix_size = call_magic.size() + 2;                                 // with the length
constexpr std::size_t call_field_count = 7;
constexpr std::size_t call_header_capacity = 128; ///< bytes; enough for a header without lineages and type names
constexpr std::size_t deadline_field = 13, form_field = 14;
constexpr std::size_t call_field_count_max = 15; ///< nodes of 0.10 refuse more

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
