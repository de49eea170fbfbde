// Signed payloads: single messages, batches, wrapped proofs, composite sources, damage of every bit, and whose messages
// they are.
#include "protocols/allocations.hpp"
#include "protocols/samples.hpp"

#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/sha256.hpp"

#include <algorithm>

namespace message_batch_test {

using namespace hanse;
using namespace hanse::test;

namespace {

bytes sealed(const key_pair& signer, const std::vector<envelope>& messages, std::uint64_t salt_seed = 1,
             batch_form form = batch_form::tree) {
  std::vector<message_burst> all;
  for (const auto& e : messages) all.push_back({&e});
  seeded_random random{salt_seed};
  return seal(signer, all, random, form);
}

std::vector<envelope> plain_envelopes(std::size_t count) {
  std::vector<envelope> out;
  for (std::size_t i = 1; i <= count; ++i) out.push_back(plain_envelope(i, "body " + std::to_string(i)));
  return out;
}

/// A signature for message `index` that can be verified on its own.
message_signature proof_of(const opened_batch& opened, std::size_t index) {
  if (opened.batch.salts.empty()) return opened.signature;
  return {prove(opened.batch, opened.hashes, index)};
}

errc open_error(byte_view payload) {
  return open(shared_bytes::copy_of(payload)).code();
}

/// The fields of a batch before its messages.
msgpack_writer batch_head(int version = 3, int kind = 1) {
  msgpack_writer out;
  out.array(kind == 0 ? 4 : 6);
  out.unsigned_integer(static_cast<std::uint64_t>(version));
  out.unsigned_integer(static_cast<std::uint64_t>(kind));
  out.blob(id(1).wire());
  out.blob(bytes(64));
  out.blob(bytes(32));
  return out;
}

/// A message in a batch, with or without its head.
void add_message(msgpack_writer& out, bool has_head = true, std::uint64_t id = 1) {
  has_head ? out.blob(bytes(16)) : out.nil();
  out.blob(bytes(8));
  out.unsigned_integer(id);
  out.array(1);
  out.blob(bytes(4));
}

/// The messages of `all` with their bodies as one burst.
envelope burst_of(const std::vector<envelope>& all) {
  auto first = all.front();
  msgpack_writer bodies;
  for (const auto& e : all) bodies.blob(e.body.view());
  first.body = shared_bytes{std::move(bodies).take()};
  return first;
}

/// An envelope by a group of keys 1..3, of which two must sign.
composite_descriptor group() {
  return make_composite(2, {{id(1)}, {id(2)}, {id(3)}}).value();
}

bytes composite_payload(const envelope& e, std::initializer_list<std::uint64_t> members) {
  const auto message = encode(e);
  composite_signature sig;
  sig.descriptors = {group()};
  for (auto member : members) sig.members.push_back(sign_member(key(member), e.source, message_hash(message)));
  std::ranges::sort(sig.members, {}, &member_signature::signer);
  return wrap(message, {sig});
}

} // namespace

TEST_CASE("a sealed message opens to the original, with a proof that is valid on its own") {
  for (auto kind : all_kinds) {
    const auto e = full_envelope(kind);
    const shared_bytes payload{sealed(key(1), {e})};
    const auto opened = open(payload);
    REQUIRE(opened);
    CHECK(opened->source == id(1));
    CHECK(opened->messages == std::vector{e});
    CHECK(opened->root == message_hash(encode(e)));
    CHECK(opened->root == read_payload(payload)->root);
    const auto proof = proof_of(*opened, 0);
    CHECK(verify(id(1), message_hash(encode(e)), proof));
    CHECK(equal(wrap(encode(opened->messages[0]), proof), payload.view()));
  }
}

TEST_CASE("a batch of any size opens to the originals, and each message can travel alone") {
  for (std::size_t count : {2, 3, 4, 5, 8, 9, 100}) {
    CAPTURE(count);
    const auto messages = plain_envelopes(count);
    const shared_bytes payload{sealed(key(1), messages)};
    const auto opened = open(payload);
    REQUIRE(opened);
    CHECK(opened->messages == messages);
    CHECK(opened->root == read_payload(payload)->root);
    for (std::size_t i = 0; i < count; ++i) {
      const auto proof = proof_of(*opened, i);
      const auto alone = open(shared_bytes{wrap(encode(opened->messages[i]), proof)});
      REQUIRE(alone);
      CHECK(alone->messages == std::vector{messages[i]});
      CHECK(proof_of(*alone, 0) == proof);
    }
  }
}

TEST_CASE("the largest batch opens, and one with one more message does not") {
  const auto messages = plain_envelopes(batch_size_max);
  CHECK(open(shared_bytes{sealed(key(1), messages)})->messages == messages);
  auto out = batch_head();
  out.array(4 * (batch_size_max + 1));
  for (std::size_t i = 0; i <= batch_size_max; ++i) add_message(out);
  CHECK(open_error(out.view()) == errc::too_long);
}

TEST_CASE("sealing adds no more bytes than the constants say") {
  for (std::size_t count : {std::size_t{1}, std::size_t{2}, batch_size_max}) {
    const auto messages = plain_envelopes(count);
    std::size_t size = payload_overhead_max + count * payload_overhead_per_message_max;
    for (const auto& e : messages) size += encode(e).size();
    CHECK(sealed(key(1), messages).size() <= size);
  }
  auto e = plain_envelope();
  e.body = shared_bytes{bytes(body_size_max)};
  const shared_bytes payload{sealed(key(1), {e})};
  CHECK(payload.size() <= payload_size_max);
  CHECK(open(payload));
  CHECK(open_error(bytes(payload_size_max + 1)) == errc::too_long);
}

TEST_CASE("fields that the messages of a batch have in common are sent once") {
  const auto messages = plain_envelopes(100);
  std::size_t encoded = 0;
  for (const auto& e : messages) encoded += encode(e).size();
  CHECK(sealed(key(1), messages).size() < encoded / 2);
}

TEST_CASE("a message without a head has that of the message before it; the first one must have a head") {
  for (const bool first_has_one : {true, false}) {
    auto out = batch_head();
    out.array(8);
    add_message(out, first_has_one);
    add_message(out, false);
    CHECK(open_error(out.view()) == (first_has_one ? errc::bad_signature : errc::bad_value));
  }
}

TEST_CASE("messages with different heads in one batch open to the originals") {
  auto messages = plain_envelopes(9);
  for (const auto i : {2, 3, 7}) messages[static_cast<std::size_t>(i)].destination = id(7);
  messages[5].protocol.minor = 4;
  messages[6].stream = stream_position{1, 2, {}};
  messages[8].trace.bytes.fill(std::byte{1});
  CHECK(open(shared_bytes{sealed(key(1), messages)})->messages == messages);
}

TEST_CASE("the messages of a burst are signed one by one, and open one by one or together") {
  const auto all = plain_envelopes(7); // ids 1 to 7
  const auto first = burst_of(all);
  auto single = plain_envelope(50, "last");
  const std::array<message_burst, 2> bursts{{{&first, all.size()}, {&single}}};
  seeded_random random{1};
  const shared_bytes payload{seal(key(1), bursts, random)};
  auto expected_messages = all;
  expected_messages.push_back(single);
  const auto opened = open(payload);
  REQUIRE(opened);
  CHECK(opened->messages == expected_messages);
  for (std::size_t i = 0; i < expected_messages.size(); ++i) {
    CHECK(opened->hashes[i] == message_hash(encode(expected_messages[i])));
    CHECK(open(shared_bytes{wrap(encode(opened->messages[i]), proof_of(*opened, i))}));
  }
  const auto together = open_bursts(read_payload(payload).value());
  REQUIRE(together);
  REQUIRE(together->size() == 2);
  CHECK(together->front().count == all.size());
  CHECK(together->front().message == first);
  CHECK(count_messages(*together) == 8);
  std::vector<envelope> singles;
  for (const auto& one : singles_of(together->front())) singles.push_back(one.message);
  CHECK(singles == all);
  CHECK(payload.size() < sealed(key(1), expected_messages).size());
  for_each_bit_flip(payload.view(), [](byte_view bad) { CHECK(open_error(bad) != errc::none); });
}

TEST_CASE("each message of a tree can be forwarded alone, and no bit of it can change") {
  const auto all = plain_envelopes(5);
  const auto first = burst_of(all);
  const std::array<message_burst, 1> burst{{{&first, all.size()}}};
  seeded_random random{1};
  const shared_bytes payload{seal(key(1), burst, random)};
  const auto opened = open(payload).value();
  REQUIRE(opened.messages == all);
  const auto refused = [](byte_view bad) { CHECK(open_error(bad) != errc::none); };
  for_each_bit_flip(payload.view(), refused);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto alone = payload_alone(opened, i);
    const auto forwarded = open(shared_bytes{alone}).value();
    CHECK(forwarded.messages == std::vector{all[i]});
    CHECK(forwarded.root == message_hash(encode(all[i])));
    CHECK(payload_alone(forwarded, 0) == alone);
  }
  for_each_bit_flip(payload_alone(opened, 2), refused);
}

TEST_CASE("a batch that is signed whole opens as it was sealed, and no bit of it can change") {
  auto all = plain_envelopes(5);
  const auto first = burst_of(all);
  auto other = plain_envelope(50, "for another engine");
  other.destination = id(3);
  all.push_back(other);
  const std::array<message_burst, 2> bursts{{{&first, 5}, {&other}}};
  for (const auto form : {batch_form::whole, batch_form::blake3_whole}) {
    if (form == batch_form::blake3_whole && !has_blake3()) continue;
    seeded_random random{1};
    const shared_bytes payload{seal(key(1), bursts, random, form)};
    const auto opened = open(payload).value();
    CHECK(opened.messages == all);
    CHECK(equal(payload_alone(opened, 2), payload.view()));
    for_each_bit_flip(payload.view(), [](byte_view bad) { CHECK(open_error(bad) != errc::none); });
    CHECK(read_payload(shared_bytes{seal(key(1), bursts, random, form)})->root != opened.root);
  }
}

TEST_CASE("the signature of a whole batch is the one that the reference describes") {
  const auto payload = sealed(key(1), plain_envelopes(2), 1, batch_form::whole);
  msgpack_reader in{payload};
  in.array_exactly(6);
  CHECK(in.unsigned_integer() == 3);
  CHECK(in.unsigned_integer() == 7);
  CHECK(equal(in.blob(33), id(1).wire()));
  const auto signature = in.blob_exactly(64);
  const auto covered = sha256({as_byte_view("hanse-whole-v1\7"), sha256(in.rest()).view()});
  CHECK(equal(signature, sign_single(key(1), covered)));
}

TEST_CASE("a whole batch is refused if it names another form") {
  const auto messages = plain_envelopes(2);
  auto payload = sealed(key(1), messages, 1, batch_form::whole);
  for (const auto form : {1, 2, 4, 5, 8}) {
    payload[2] = static_cast<std::byte>(form);
    CHECK(open_error(payload) != errc::none);
  }
}

TEST_CASE("a single message can be signed with BLAKE3, and no bit of it can change" * doctest::skip(!has_blake3())) {
  const auto one = plain_envelopes(1);
  const shared_bytes payload{sealed(key(1), one, 1, batch_form::blake3_whole)};
  CHECK(open(payload).value().messages == one);
  for_each_bit_flip(payload.view(), [](byte_view bad) { CHECK(open_error(bad) != errc::none); });
}

TEST_CASE("large batches are hashed with BLAKE3 if the peer reads it, and small ones only without SHA instructions") {
  auto message = plain_envelope();
  const std::array<message_burst, 1> burst{{{&message}}};
  CHECK(fastest_form(batch_form::blake3_whole, burst, true) == batch_form::whole);
  CHECK(fastest_form(batch_form::blake3_whole, burst, false) == batch_form::blake3_whole);
  message.body = shared_bytes{bytes(65'536)};
  for (const auto form : {batch_form::tree, batch_form::whole, batch_form::blake3_whole})
    for (const bool has_sha256 : {false, true}) CHECK(fastest_form(form, burst, has_sha256) == form);
}

TEST_CASE("a burst is refused if it is empty, has values that are not binary, or ids out of range") {
  const auto code_of = [](std::uint64_t id, std::size_t count, bool is_binary) {
    auto out = batch_head();
    out.array(8);
    add_message(out);
    out.nil();
    out.blob(bytes(8));
    out.unsigned_integer(id);
    out.array(count);
    for (std::size_t i = 0; i < count; ++i) is_binary ? out.blob(bytes(1)) : out.text("a");
    return open_error(out.view());
  };
  CHECK(code_of(1, 2, true) == errc::bad_signature);
  CHECK(code_of(1, 0, true) == errc::bad_value);
  CHECK(code_of(1, 2, false) == errc::bad_type);
  CHECK(code_of(wire_number_max - 1, 2, true) == errc::bad_value);
  CHECK(code_of(wire_number_max + 1, 1, true) == errc::bad_value);
  CHECK(code_of(1, batch_size_max, true) == errc::too_long);
}

TEST_CASE("decoded bodies point into the payload instead of copying it") {
  const shared_bytes payload{sealed(key(1), plain_envelopes(3))};
  const auto opened = open(payload);
  REQUIRE(opened);
  for (const auto& message : opened->messages) {
    CHECK(message.body.view().data() > payload.view().data());
    CHECK(message.body.view().data() + message.body.size() <= payload.view().data() + payload.size());
  }
}

TEST_CASE("the allocations for opening a batch do not depend on the number of messages") {
  const shared_bytes small{sealed(key(1), plain_envelopes(4))};
  const shared_bytes large{sealed(key(1), plain_envelopes(512))};
  const auto count_for = [](const shared_bytes& payload) {
    return allocations_by([&] {
      if (!open(payload)) std::abort();
    });
  };
  const auto few = count_for(small);
  const auto many = count_for(large);
  CHECK(many <= few + 16); // the tree may need one allocation for each level
}

TEST_CASE("a message of any kind is refused if a bit of its payload is flipped") {
  for (auto kind : all_kinds) {
    for_each_bit_flip(sealed(key(1), {full_envelope(kind)}), [](byte_view bad) {
      const auto code = open_error(bad);
      CHECK(code != errc::none);
      CHECK(code != errc::internal);
    });
  }
}

TEST_CASE("a batch is refused if a bit of its payload is flipped") {
  std::vector<envelope> messages;
  for (auto kind : all_kinds) messages.push_back(full_envelope(kind));
  for_each_bit_flip(sealed(key(1), messages), [](byte_view bad) {
    const auto code = open_error(bad);
    CHECK(code != errc::none);
    CHECK(code != errc::internal);
  });
}

TEST_CASE("a message with a batch proof or a group's signature is refused if a bit is flipped") {
  const auto opened = open(shared_bytes{sealed(key(1), plain_envelopes(5))});
  REQUIRE(opened);
  const auto refused = [](byte_view bad) { CHECK(open_error(bad) != errc::none); };
  for_each_bit_flip(wrap(encode(opened->messages[3]), proof_of(*opened, 3)), refused);
  auto e = plain_envelope();
  e.source = identity_of(group());
  for_each_bit_flip(composite_payload(e, {1, 3}), refused);
}

TEST_CASE("a truncated payload is refused, and so is one with an extra byte") {
  const auto refused = [](byte_view bad) {
    const auto code = open_error(bad);
    CHECK((code == errc::truncated || code == errc::trailing_bytes));
  };
  for (auto kind : all_kinds) for_each_other_length(sealed(key(1), {full_envelope(kind)}), refused);
  for_each_other_length(sealed(key(1), plain_envelopes(3)), refused);
}

TEST_CASE("the signature is checked before an envelope is decoded") {
  auto message = encode(full_envelope(message_kind::tell));
  message.push_back({}); // trailing
  const auto proof = message_signature{sign_single(key(1), message_hash(message))};
  // the signature is valid, but the envelope does not decode
  CHECK(open_error(wrap(message, proof)) == errc::trailing_bytes);
  message.back() = std::byte{1};
  // the signature is checked before the envelope is decoded
  CHECK(open_error(wrap(message, proof)) == errc::bad_signature);
  auto out = batch_head();
  out.array(8);
  add_message(out);
  add_message(out);
  CHECK(open_error(out.view()) == errc::bad_signature);
}

TEST_CASE("a batch is refused if it contains a message of another source") {
  for (const auto form : {batch_form::tree, batch_form::whole, batch_form::blake3_whole}) {
    auto messages = plain_envelopes(3);
    CHECK(open_error(sealed(key(2), messages, 1, form)) == errc::wrong_signer);
    messages[2].source = id(2);
    CHECK(open_error(sealed(key(1), messages, 1, form)) == errc::wrong_signer);
  }
}

TEST_CASE("a broken signature and a false signer are refused for one reason in every form") {
  for (const auto form : {batch_form::tree, batch_form::whole, batch_form::blake3_whole})
    for (const std::size_t count : {1, 3}) {
      CAPTURE(static_cast<int>(form));
      CAPTURE(count);
      auto broken = sealed(key(1), plain_envelopes(count), 1, form);
      REQUIRE(open_error(broken) == errc::none);
      const auto read = read_payload(shared_bytes{bytes{broken}}).value();
      const auto signature = read.signed_hash ? std::get<signature_bytes>(read.signature.value) : read.batch.signature;
      *std::search(broken.begin(), broken.end(), signature.begin(), signature.end()) ^= std::byte{1};
      CHECK(open_error(broken) == errc::bad_signature);

      const auto impostor = id(7), victim = id(1);
      auto claimed = sealed(key(7), plain_envelopes(count), 1, form);
      const auto name = std::search(claimed.begin(), claimed.end(), impostor.wire().begin(), impostor.wire().end());
      if (name != claimed.end()) std::ranges::copy(victim.wire(), name); // only a batch names its signer
      CHECK(open_error(claimed) == errc::bad_signature);
    }
}

TEST_CASE("a message is refused if another key than its source's signed it") {
  CHECK(open_error(sealed(key(2), {plain_envelope()})) == errc::bad_signature);
}

TEST_CASE("a signature is valid only for the message and the purpose that it was made for") {
  const auto one = encode(plain_envelope(1));
  const auto two = encode(plain_envelope(2));
  const auto hash = message_hash(one);
  CHECK(open(shared_bytes{wrap(one, {sign_single(key(1), hash)})}));
  CHECK(open_error(wrap(two, {sign_single(key(1), hash)})) == errc::bad_signature);
  CHECK(open_error(wrap(one, {key(1).sign_bytes(one)})) == errc::bad_signature);
  CHECK(open_error(wrap(one, {key(1).sign_bytes(hash.view())})) == errc::bad_signature);
  const auto opened = open(shared_bytes{sealed(key(1), plain_envelopes(2))});
  CHECK(open_error(wrap(one, proof_of(*opened, 1))) == errc::bad_signature);
  const auto advert = sign(sample_node_advert(), key(1));
  msgpack_reader in{advert.wire};
  in.array_exactly(2);
  const auto payload = in.blob(advert_size_max);
  const auto signature = decode_message_signature(in.blob(advert_size_max)).value();
  CHECK(open_error(wrap(payload, signature)) != errc::none);
  CHECK_FALSE(verify(id(1), message_hash(payload), signature)); // an advert's signature is not valid for a message
}

TEST_CASE("messages of a batch cannot be dropped, repeated or put in another order") {
  const auto messages = plain_envelopes(4);
  const auto read = read_payload(shared_bytes{sealed(key(1), messages)}).value();
  const auto with_order = [&](std::vector<std::size_t> order) {
    auto other = read;
    other.bursts.clear();
    other.hashes.clear();
    other.batch.salts.clear();
    for (auto i : order) {
      other.bursts.push_back(read.bursts[i]);
      other.hashes.push_back(read.hashes[i]);
      other.batch.salts.push_back(read.batch.salts[i]);
    }
    return open(std::move(other)).code();
  };
  CHECK(with_order({0, 1, 2, 3}) == errc::none);
  CHECK(with_order({0, 1, 2}) == errc::bad_signature);
  CHECK(with_order({0, 1, 3, 2}) == errc::bad_signature);
  CHECK(with_order({0, 1, 2, 3, 3}) == errc::bad_signature);
}

TEST_CASE("a message of a group opens when enough members signed it") {
  auto e = plain_envelope();
  e.source = identity_of(group());
  const auto opened = open(shared_bytes{composite_payload(e, {1, 3})});
  REQUIRE(opened);
  CHECK(opened->source == e.source);
  CHECK(opened->messages == std::vector{e});
  CHECK(open_error(composite_payload(e, {2})) == errc::threshold_not_met);
  CHECK(open_error(composite_payload(e, {1, 4})) == errc::wrong_signer);
  CHECK(open_error(wrap(encode(e), {sign_single(key(1), message_hash(encode(e)))})) == errc::bad_type);
}

TEST_CASE("a batch cannot be signed by a group") {
  auto read = read_payload(shared_bytes{sealed(key(1), plain_envelopes(2))}).value();
  read.source = identity_of(group());
  CHECK(open(std::move(read)).code() == errc::bad_type);
}

TEST_CASE("two payloads have the same root only if they have the same messages") {
  const auto three = plain_envelopes(3);
  const auto root_of = [](const auto& messages) {
    return read_payload(shared_bytes{sealed(key(1), messages, 1)}).value().root;
  };
  const auto root = root_of(three);
  CHECK(root == root_of(three));
  CHECK(root != root_of(plain_envelopes(2)));
  auto other = three;
  std::swap(other[0], other[1]);
  CHECK(root != root_of(other));
}

TEST_CASE("a payload of another version or kind is refused, and so is a batch of one") {
  const auto payload = [](int version, int kind, std::size_t items) {
    auto out = batch_head(version, kind);
    out.array(items);
    for (std::size_t i = 0; i < items / 4; ++i) add_message(out);
    for (std::size_t i = 0; i < items % 4; ++i) out.nil();
    return open_error(out.view());
  };
  CHECK(payload(3, 1, 8) == errc::bad_signature);
  CHECK(payload(4, 1, 8) == errc::bad_version);
  CHECK(payload(2, 1, 8) == errc::bad_version);
  CHECK(payload(3, 2, 8) == errc::bad_value);
  CHECK(payload(3, 6, 8) == errc::bad_value);
  CHECK(payload(3, 1, 4) == errc::bad_value);
  CHECK(payload(3, 1, 0) == errc::bad_value);
  CHECK(payload(3, 1, 9) == errc::bad_value);
}

TEST_CASE("a payload that announces many messages causes few allocations") {
  const auto head = batch_head().take();
  for (const auto& bomb :
       {bytes_of({0xdd, 0xff, 0xff, 0xff, 0xff}), bytes_of({0xdc, 0x10, 0x00}), bytes_of({0xdc, 0xff, 0xff})}) {
    const shared_bytes payload{concat({head, bomb})};
    errc code{};
    CHECK(bytes_allocated_by([&] { code = open(payload).code(); }) < 64 * 1024);
    CHECK((code == errc::truncated || code == errc::too_long));
  }
}

} // namespace message_batch_test
