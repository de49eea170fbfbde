// See internal/ordered_session.hpp.
#include "hanse/protocols/unicast/internal/ordered_session.hpp"

#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/crypto/internal/large_buffers.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/internal/envelope_parts.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

// A node offers sessions if it answers a probe whose handler is 2 with an empty array. In a session, a barrier whose
// handler is 3 only asks for room: a node that has room may answer it before the actor has handled the earlier
// messages.
//
// A *chunk* is a reliable tell of `hanse.session/1.0` from node to node. Its numbers are big-endian:
//
//   bytes  field
//   1      0: data; 1: the session has ended, and a fault follows; 2: a receipt
//   8      the random number of the sender's half, not 0
//   8      the number of the receiver's half, or 0 if the sender has not heard it
//   8      the offset of the data; in a receipt, the number of bytes that have arrived
//
// A receiver ignores data at another offset than the next. It answers a chunk of a session that it does not have with
// an end, unless the chunk begins one: its offset and the receiver's number are 0.
//
// Each side chooses the route of its own chunks: the direct link if there is one, and otherwise an own peer that
// forwards them. The stream confirms a direct chunk, and a *receipt* confirms a forwarded one. After a change of the
// route, a side sends all unconfirmed chunks again. If the peer sends no receipts, the route stays as it has begun, and
// the session ends with any node that has forwarded for it.
//
// The data is a sequence of *frames*: 4 bytes for the length of head and body, 1 byte for the calls in a burst, the
// head, and the body. The head is `[kind, number, from, to, protocol, ttl, deadline]`. Nil in `from` or `to` stands for
// the node, and in `protocol` for `hanse.actors`. `ttl` is 0 unless a request has a deadline.
//
// The `number` of a hello has feature flags: 1 if its sender reads homes, and 2 if it sends receipts. A node refuses a
// hello that lacks one of them. A node with own peers sends no message before it has the peer's hello. For an own peer
// that reads homes, a head may have an eighth field: a binary with the *homes* of the frame's sender and handles, one
// after the other. A home is `[node, name, process, id]`. `name` is the actor's reference or the engine's identity.
// `process` is CAF's node id as text, or empty for the frame's sender. As the sender in a call header, the reference
// `01 00 … 00` stands for a caller that is no actor, and yet is not anonymous.
//
// If another actor than the callee answers such a peer, the body of the reply or fault begins with a call header whose
// sender is that actor. The sender is `01 00 … 00` if the node does not know who has answered.
//
//   kind                               body
//   0 tell, 1 ask, 2 reply, 3 fault    as in an envelope, of any size. An answer repeats the `number` of its ask
//   4 hello, the first frame           `[proof, process]`: a MAC of both nodes under the secret of the own system, or
//                                        no bytes, and CAF's node id as text
//   5 welcome, after the peer's hello  the reference of the actor that finds and spawns actors, or 16 zeros for a peer
//                                        outside the own system
//   6 signer                           the signature of the engine `from` over both nodes and the sender's number. It
//                                        precedes that engine's first message. Both sides forget earlier signers at
//                                        each 1024th
//   7 find                             none. The reply is an empty array if `to` is an engine that has signed, or an
//                                        own peer to which the node forwards. Otherwise it has no bytes
//   8 watch                            none. It asks for the `down` of the engine `to`
//   9 down                             the reason why the handles of the engine `from` end
//   10 forward                         the signature of the node `from`, and a chunk of its session with `to`
//   11 lost                            none. The session with `from` has ended, so the node forwards to `from` no more

namespace hanse::internal {
namespace {

// These parts have fixed sizes, because they are written after what follows them.
constexpr std::size_t chunk_head_size = 1 + 3 * 8;
constexpr std::size_t frame_length_size = 4, frame_prefix_size = frame_length_size + 1; ///< the length, and the calls
constexpr std::size_t session_burst_bytes_max = 64 * 1024;
constexpr std::size_t process_text_size_max = 128;

void put_big_endian(std::byte* at, std::size_t width, std::uint64_t value) {
  for (auto i = width; i > 0; --i, value >>= 8) at[i - 1] = static_cast<std::byte>(value & 0xff);
}

std::uint64_t big_endian(byte_view field) {
  std::uint64_t value = 0;
  for (const auto byte : field) value = value << 8 | std::to_integer<std::uint64_t>(byte);
  return value;
}

void put_chunk_head(bytes& wire, const session_chunk& chunk) {
  wire[0] = static_cast<std::byte>(chunk.is_receipt ? 2 : chunk.ends);
  put_big_endian(&wire[1], 8, chunk.sender);
  put_big_endian(&wire[9], 8, chunk.receiver);
  put_big_endian(&wire[17], 8, chunk.offset);
}

constexpr std::size_t frame_field_count = 7; ///< without the homes

template <class Codec, class Frame>
void transfer_frame_fields(Codec& codec, Frame& f) {
  transfer(codec, f.is, session_frame::kind::lost);
  transfer(codec, f.number);
  transfer_or_nil(codec, f.from);
  transfer_or_nil(codec, f.to);
  transfer(codec, f.protocol);
  transfer(codec, f.ttl_ms, ttl_max_ms);
  transfer(codec, f.deadline_ms);
}

/// Returns the size of the frame that begins here, or 0 if that is not known yet.
std::size_t size_of_frame(byte_view wire) {
  return wire.size() < frame_length_size ? 0 : frame_prefix_size + big_endian(wire.first(frame_length_size));
}

expected<session_frame> decode_frame(const shared_bytes& wire) {
  session_frame frame;
  msgpack_reader in{wire.view().subspan(frame_prefix_size), SIZE_MAX};
  const auto count = in.array(frame_field_count + 1);
  if (count < frame_field_count) in.fail(errc::bad_value);
  transfer_frame_fields(in, frame);
  if (count > frame_field_count) frame.homes = in.blob(wire.size());
  if (!in.good()) return in.finish().error();
  if (frame.is == session_frame::kind::tell) frame.number = big_endian(wire.view().subspan(frame_length_size, 1));
  frame.body = wire.slice(in.rest());
  return frame;
}

} // namespace

session_chunk session_chunk::refusal(const error& why) const {
  return {true, receiver, sender, 0, shared_bytes{encode(fault_body{why.code, why.detail, 0, {}})}};
}

bytes encode(const session_chunk& chunk) {
  bytes wire(chunk_head_size);
  put_chunk_head(wire, chunk);
  append(wire, chunk.data.view());
  return wire;
}

expected<session_chunk> decode_session_chunk(const shared_bytes& wire) {
  const auto all = wire.view();
  if (all.size() < chunk_head_size) return errc::truncated;
  if (all[0] > std::byte{2}) return errc::bad_type;
  return session_chunk{all[0] == std::byte{1},
                       big_endian(all.subspan(1, 8)),
                       big_endian(all.subspan(9, 8)),
                       big_endian(all.subspan(17, 8)),
                       wire.slice(all.subspan(chunk_head_size)),
                       all[0] == std::byte{2}};
}

bytes encode(const session_hello& hello) {
  return encode_array(hello.proof, hello.process);
}

expected<session_hello> decode_session_hello(byte_view body) {
  byte_view proof;
  std::string process;
  msgpack_reader in{body};
  read_array(in, field(proof, mac_size), field(process, process_text_size_max));
  HANSE_CHECK(in.finish());
  return session_hello{to_bytes(proof), std::move(process)};
}

digest statement_of_signer(const identity& node, const identity& peer, std::uint64_t half) {
  return blake2b_256({as_byte_view("hanse/session-signer/1"), encode_array(node, peer, half)});
}

digest statement_of_chunk(const identity& to, byte_view chunk) {
  return blake2b_256({as_byte_view("hanse/session-chunk/1"), to.wire(), chunk});
}

// --- sending ---

/// Begins a chunk unless the last one can take so many bytes. So a frame that fits a chunk is read without a copy.
bytes& ordered_session::chunk_with_capacity(std::size_t size, time_ms now) {
  size = std::min(size, session_chunk_size);
  if (chunks_.empty() || chunks_.back().is_sealed ||
      chunks_.back().wire->size() + size > chunk_head_size + session_chunk_size) {
    const bool is_busy = !chunks_.empty() && !chunks_.back().is_sealed;
    auto& wire = *chunks_.emplace_back(outgoing{share_buffer({}), now}).wire;
    grow_buffer(wire, 0, chunk_head_size + (is_busy ? session_chunk_size : size));
    wire.resize(chunk_head_size); // `next_chunk` writes all of the head
  }
  auto& wire = *chunks_.back().wire;
  if (const auto used = wire.size(); used + size > std::max(wire.capacity(), session_chunk_size / 2)) {
    grow_buffer(wire, used, chunk_head_size + session_chunk_size);
    wire.resize(used);
  }
  return wire;
}

void ordered_session::write(byte_view data, time_ms now) {
  unconfirmed_bytes_ += data.size();
  while (!data.empty()) {
    auto& wire = chunk_with_capacity(1, now);
    const auto size = std::min(data.size(), chunk_head_size + session_chunk_size - wire.size());
    append(wire, data.first(size));
    data = data.subspan(size);
  }
}

void ordered_session::add(const session_frame& frame, std::initializer_list<byte_view> more, time_ms now) {
  head_.assign(frame_prefix_size, std::byte{0});
  auto out = msgpack_writer::appending_to(std::move(head_));
  out.array(frame_field_count + (frame.homes.empty() ? 0 : 1));
  transfer_frame_fields(out, frame);
  if (!frame.homes.empty()) out.blob(frame.homes);
  head_ = std::move(out).take();
  auto size = head_.size() + frame.body.size();
  for (const auto& part : more) size += part.size();
  assert_that(size <= UINT32_MAX, "the length of a frame fits its field");
  put_big_endian(head_.data(), frame_length_size, size - frame_prefix_size);
  burst_ = {.frame_at = chunk_with_capacity(size, now).size()};
  write(head_, now);
  write(frame.body.view(), now);
  for (const auto& part : more) write(part, now);
  using enum session_frame::kind;
  chunks_.back().ends_message |= frame.is == tell || frame.is == reply || frame.is == fault || frame.is == forward;
}

bool ordered_session::has_unconfirmed_message() const {
  return std::ranges::any_of(chunks_, &outgoing::ends_message);
}

void ordered_session::begin_burst(std::uint64_t key, const session_frame& frame, byte_view header, byte_view arguments,
                                  time_ms now) {
  add(frame, {header, blob_head{arguments.size()}.view(), arguments}, now);
  burst_.key = key;
  burst_.header_at = burst_.frame_at + head_.size();
  (*chunks_.back().wire)[burst_.frame_at + frame_length_size] = std::byte{1};
}

bool ordered_session::join_burst(std::uint64_t key, byte_view header, byte_view arguments) {
  if (key != burst_.key) return false;
  auto& wire = *chunks_.back().wire;
  const blob_head blob{arguments.size()};
  const auto added = blob.view().size() + arguments.size(), end = wire.size() + added;
  const auto calls = std::to_integer<std::size_t>(wire[burst_.frame_at + frame_length_size]);
  if (end > chunk_head_size + session_chunk_size || end - burst_.frame_at > session_burst_bytes_max ||
      calls == calls_per_burst_max || !as_text(wire).substr(burst_.header_at).starts_with(as_text(header)))
    return false;
  append(wire, blob.view());
  append(wire, arguments);
  unconfirmed_bytes_ += added;
  put_big_endian(&wire[burst_.frame_at], frame_length_size, end - burst_.frame_at - frame_prefix_size);
  wire[burst_.frame_at + frame_length_size] = static_cast<std::byte>(calls + 1);
  return true;
}

std::optional<shared_bytes> ordered_session::next_chunk(std::uint64_t token) {
  if (under_way_ == chunks_.size() || under_way_ == session_chunks_under_way_max || bytes_under_way_ >= window_bytes_)
    return std::nullopt;
  auto& next = chunks_[under_way_++];
  if (!std::exchange(next.is_sealed, true)) {
    put_chunk_head(*next.wire, {false, own_, peer_, sealed_bytes_});
    sealed_bytes_ += next.wire->size() - chunk_head_size;
    if (under_way_ == chunks_.size()) burst_ = {};
  }
  next.token = token;
  bytes_under_way_ += next.wire->size();
  return shared_bytes::sharing(next.wire);
}

std::size_t ordered_session::place_of(std::uint64_t token) const {
  std::size_t place = 0;
  while (place < under_way_ && chunks_[place].token != token) ++place;
  return place;
}

void ordered_session::confirm(std::uint64_t token) {
  const auto place = place_of(token);
  if (place == under_way_) return;
  for (std::size_t i = 0; i <= place; ++i, --under_way_) {
    bytes_under_way_ -= chunks_.front().wire->size();
    unconfirmed_bytes_ -= chunks_.front().wire->size() - chunk_head_size;
    chunks_.pop_front();
  }
  assert_that(!chunks_.empty() || unconfirmed_bytes_ == 0, "a session counts the bytes of its chunks");
}

bool ordered_session::send_again(std::uint64_t token) {
  const auto place = place_of(token);
  if (place == under_way_) return false;
  while (under_way_ > place) bytes_under_way_ -= chunks_[--under_way_].wire->size();
  return true;
}

void ordered_session::send_all_again() {
  under_way_ = bytes_under_way_ = 0;
}

/// A receipt may come by the last route, for chunks that wait to be sent again.
void ordered_session::confirm_bytes(std::uint64_t received) {
  for (; !chunks_.empty() && chunks_.front().is_sealed; chunks_.pop_front()) {
    const byte_view wire{*chunks_.front().wire};
    const auto size = wire.size() - chunk_head_size;
    if (big_endian(wire.subspan(17, 8)) + size > received) break;
    unconfirmed_bytes_ -= size;
    if (under_way_ == 0) continue;
    --under_way_;
    bytes_under_way_ -= wire.size();
  }
  assert_that(!chunks_.empty() || unconfirmed_bytes_ == 0, "a session counts the bytes of its chunks");
}

std::optional<time_ms> ordered_session::oldest_ms() const {
  return chunks_.empty() ? std::nullopt : std::optional{chunks_.front().since_ms};
}

session_chunk ordered_session::last_chunk(const error& why) const {
  return session_chunk{.sender = peer_, .receiver = own_}.refusal(why);
}

void ordered_session::clear() {
  chunks_.clear();
  under_way_ = bytes_under_way_ = unconfirmed_bytes_ = 0;
  burst_ = {};
  incomplete_ = bytes{};
}

// --- receiving ---

ordered_session::origin ordered_session::origin_of(const session_chunk& chunk) const {
  if (chunk.receiver == own_ && (chunk.ends || peer_ == 0)) return origin::this_session;
  if (chunk.receiver != 0 && chunk.receiver != own_) return origin::earlier_session;
  if (peer_ != 0 && chunk.sender == peer_) return origin::this_session;
  if (chunk.ends) return origin::earlier_session;
  // If both sides begin at once, their halves make one session.
  if (peer_ == 0) return chunk.offset == 0 ? origin::this_session : origin::earlier_session;
  return origin::later_session;
}

expected<std::vector<session_frame>> ordered_session::receive(const session_chunk& chunk) {
  if (chunk.sender == 0) return error{errc::bad_value, "a half of a session has no number"};
  std::vector<session_frame> frames;
  if (chunk.offset != received_bytes_) return frames;
  peer_ = chunk.sender;
  received_bytes_ += chunk.data.size();
  for (auto rest = chunk.data.view(); !rest.empty();) {
    if (const auto size = size_of_frame(rest); incomplete_.empty() && size != 0 && size <= rest.size()) {
      HANSE_TRY(frames.emplace_back(), decode_frame(chunk.data.slice(rest.first(size))));
      rest = rest.subspan(size);
      continue;
    }
    const auto needed = std::max(size_of_frame(incomplete_), frame_length_size) - incomplete_.size();
    const auto part = rest.first(std::min(needed, rest.size()));
    append(incomplete_, part);
    rest = rest.subspan(part.size());
    if (incomplete_.size() != size_of_frame(incomplete_)) continue;
    HANSE_TRY(frames.emplace_back(), decode_frame(shared_bytes{std::exchange(incomplete_, {})}));
  }
  return frames;
}

} // namespace hanse::internal
