// Makes the vectors of docs/reference/wire.md, checks each with Hanse's readers, and compares them with the file that
// other implementations use. To write that file anew:
//   HANSE_WRITE_FORMATS=1 build/dev/bin/formats_test
#include "kit/delegated_batch.hpp"

#include "hanse/crypto/sha256.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/link/hello.hpp"

#include <algorithm>
#include <cstdlib>
#include <doctest/doctest.h>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

namespace wire_vectors_test {

using namespace hanse;
using json = nlohmann::ordered_json;

namespace {

std::array<std::byte, 32> seed_of(int number) {
  std::array<std::byte, 32> seed{};
  seed.fill(static_cast<std::byte>(number));
  return seed;
}

key_pair key(int number) {
  return key_pair::from_seed(seed_of(number));
}

/// Returns `data` with the first occurrence of some bytes replaced. Both are given in hexadecimal.
bytes edited(bytes data, std::string_view from, std::string_view to) {
  const auto old = from_hex(from).value(), replacement = from_hex(to).value();
  const auto found = std::search(data.begin(), data.end(), old.begin(), old.end());
  REQUIRE_MESSAGE((found != data.end()), std::string{from});
  data.insert(data.erase(found, found + std::ssize(old)), replacement.begin(), replacement.end());
  return data;
}

bytes with_last_bit_flipped(bytes data) {
  data.back() ^= std::byte{1};
  return data;
}

// --- meanings ---

json meaning(const identity& id) {
  return id ? json(to_hex(id.wire())) : json{};
}

json meaning(const std::vector<protocol_id>& protocols) {
  auto all = json::array();
  for (const auto& p : protocols) all.push_back(json::array({p.name, p.major, p.minor}));
  return all;
}

json meaning(const std::optional<stream_position>& stream) {
  if (!stream) return {};
  auto deps = json::array();
  for (const auto& d : stream->deps)
    deps.push_back(json::array({meaning(d.source), meaning(d.destination), d.epoch, d.seq, d.expires_ms}));
  return json::array({stream->epoch, stream->seq, deps});
}

json meaning(const envelope& e) {
  return {{"source", meaning(e.source)},
          {"destination", meaning(e.destination)},
          {"protocol", meaning(std::vector{e.protocol})[0]},
          {"ttl", e.ttl_ms},
          {"scope", e.routing.scope},
          {"domain", meaning(e.routing.domain)},
          {"trust", e.routing.trust_min},
          {"rtt", e.routing.rtt_max_ms},
          {"ordered", e.transport.ordered},
          {"reliable", e.transport.reliable},
          {"security", e.transport.security},
          {"in_reply_to", e.in_reply_to},
          {"kind", e.kind},
          {"sent", e.sent_ms},
          {"stream", meaning(e.stream)},
          {"trace", e.trace ? json(to_string(e.trace)) : json{}},
          {"id", e.id},
          {"body", to_hex(e.body.view())}};
}

expected<json> read_messages(const bytes& data) {
  HANSE_TRY(const auto opened, open(shared_bytes{data}));
  auto messages = json::array();
  for (const auto& m : opened.messages) messages.push_back(meaning(m));
  return messages;
}

json advert_meaning(const identity& subject, const auto& advert, const json& addresses) {
  return {{"identity", meaning(subject)}, {"node", meaning(advert.node)},           {"version", advert.version},
          {"addresses", addresses},       {"protocols", meaning(advert.protocols)}, {"name", advert.name}};
}

expected<json> read_advert(const bytes& data) {
  auto addresses = json::array();
  if (const auto engine = decode_engine_advert(data))
    return advert_meaning(engine->value.engine, engine->value, addresses);
  HANSE_TRY(const auto node, decode_node_advert(data));
  for (const auto& a : node.value.addresses) addresses.push_back(json::array({a.address, a.weight}));
  return advert_meaning(node.value.node, node.value, addresses);
}

expected<json> read_hello(const bytes& data) {
  HANSE_TRY(const auto h, decode_hello(data));
  return json{
      {"protocols", meaning(h.protocols)}, {"advert", to_hex(h.advert)}, {"id_floor", h.id_floor}, {"life", h.life}};
}

expected<json> read_ack(const bytes& data) {
  HANSE_TRY(const auto control, decode_unicast_control(data));
  const auto& ack = std::get<unicast_ack>(control);
  const auto numbers = [&ack](const std::vector<bool>& set) {
    auto all = json::array();
    for (std::size_t i = 0; i < set.size(); ++i)
      if (set[i]) all.push_back(ack.settled + 1 + i);
    return all;
  };
  auto errors = json::array();
  for (const auto& e : ack.errors) errors.push_back(json::array({e.seq, e.code}));
  return json{{"epoch", ack.epoch},        {"settled", ack.settled}, {"settled_later", numbers(ack.settled_later)},
              {"held", numbers(ack.held)}, {"errors", errors},       {"lost", ack.lost}};
}

// --- vectors ---

/// Adds vectors of one kind and of one part of the page to a list.
struct vector_writer {
  json& all;
  const char* kind;
  expected<json> (*read)(const bytes&);
  const char* part = "minimal";

  void operator()(const std::string& name, const bytes& data, errc wanted = errc::none) const {
    const auto outcome = read(data);
    CHECK_MESSAGE(to_string(outcome.code()) == to_string(wanted), name);
    json vector{{"name", name}, {"kind", kind}, {"part", part}, {"bytes", to_hex(data)}};
    vector[outcome ? "meaning" : "error"] = outcome ? *outcome : json(std::string{to_string(wanted)});
    all.push_back(std::move(vector));
  }
};

envelope message(message_kind kind, message_id offset = 0) {
  envelope e;
  e.source = key(1).identity();
  e.destination = key(2).identity();
  e.protocol = {"echo", 1, 0};
  e.kind = kind;
  e.sent_ms = 1'700'000'000'000;
  e.id = 1000 * e.sent_ms + offset;
  e.body = shared_bytes{internal::encode_array("hi")};
  return e;
}

bytes alone(const bytes& encoded, const key_pair& signer = key(1)) {
  return wrap(encoded, {sign_single(signer, message_hash(encoded))});
}

/// A burst of two tells, an ask with the same head, and a tell with another.
bytes batch(batch_form form, const key_pair& signer = key(1)) {
  auto two = message(message_kind::tell), other = message(message_kind::tell, 3);
  const auto ask = message(message_kind::ask, 2);
  two.body = shared_bytes{from_hex("c4029101c4029102").value()};
  other.destination = key(3).identity();
  seeded_random random{1};
  return seal(signer, std::vector<message_burst>{{&two, 2}, {&ask}, {&other}}, random, form);
}

/// A whole batch of the messages of key 1, which key 3 has signed.
bytes batch_of_another_signer() {
  const auto own = batch(batch_form::whole);
  const auto content = byte_view{own}.subspan(3 + 35 + 66); // after the form, the signer and the signature
  const auto hash = sha256({as_byte_view("hanse-whole-v1\7"), sha256(content).view()});
  auto payload = from_hex("960307c421" + to_hex(key(3).identity().wire()) + "c440").value();
  append(payload, sign_single(key(3), hash));
  append(payload, content);
  return payload;
}

void add_payloads(json& all) {
  vector_writer add{all, "payload", read_messages};
  const auto tell = encode(message(message_kind::tell));
  auto fault = message(message_kind::fault), full = message(message_kind::ask);
  fault.in_reply_to = 5;
  fault.body = shared_bytes{encode(fault_body{errc::engine_error, "no such seat", 7, "booking_errc"})};
  full.routing = {scope_kind::domain, key(3).identity(), 128, 250};
  full.transport = {true, true, security_kind::any};
  full.stream = {full.id, 1, {{key(3).identity(), key(2).identity(), 7, 2, full.expires_ms()}}};
  full.trace.bytes.fill(std::byte{0xab});
  add("a tell", alone(tell));
  add("a fault", alone(encode(fault)));
  add("an ask with every optional field", alone(encode(full)));
  add("a whole batch", batch(batch_form::whole));

  add("an altered signature", with_last_bit_flipped(alone(tell)), errc::bad_signature);
  add("a signature by another key", alone(tell, key(2)), errc::bad_signature);
  add("an altered body in a batch", with_last_bit_flipped(batch(batch_form::whole)), errc::bad_signature);
  add("a batch with messages of another source", batch_of_another_signer(), errc::wrong_signer);
  add("another version of the payload", edited(alone(tell), "940300", "940400"), errc::bad_version);
  add("an unknown form", edited(alone(tell), "940300", "940304"), errc::bad_value);
  auto longer = alone(tell), shorter = longer;
  longer.push_back(std::byte{0});
  shorter.pop_back();
  add("a byte after the payload", longer, errc::trailing_bytes);
  add("a payload without its last byte", shorter, errc::truncated);
  add("another version of the envelope", alone(edited(tell, "dc001301", "dc001302")), errc::bad_version);
  add("a time to live in a longer form", alone(edited(tell, "cd7530", "ce00007530")), errc::not_canonical);
  add("a time to live of 0", alone(edited(tell, "cd7530", "00")), errc::bad_value);
  add("scope 2 without a domain", alone(edited(tell, "cd753000", "cd753002")), errc::bad_value);
  add("a number in place of a boolean", alone(edited(tell, "c2c201", "00c201")), errc::bad_type);
  add("a reply to nothing", alone(edited(tell, "c2c2010000", "c2c2010002")), errc::bad_value);
  add("an unknown kind", alone(edited(tell, "c2c2010000", "c2c2010004")), errc::bad_value);
  add("the id 0", alone(edited(tell, "cf00060a24181e4000", "00")), errc::bad_value);

  add.part = "older";
  const auto tree = batch(batch_form::tree);
  add("a tree", tree);
  add("one message of a tree", payload_alone(open(shared_bytes{tree}).value(), 2));
  add("an altered body in a tree", with_last_bit_flipped(tree), errc::bad_signature);
  add("a batch of the retired form 2", edited(tree, "960301", "960302"), errc::bad_value);
}

/// Key 3 is the node, and key 1 an engine on it.
void add_delegations(json& all) {
  const vector_writer add{all, "payload", read_messages, "optional"};
  const auto node = key(3), engine = key(1);
  std::vector messages{message(message_kind::tell), message(message_kind::tell, 1)};
  messages.back().source = node.identity();
  const auto expiry = messages.front().expires_ms();
  const auto with = [&](const std::vector<delegation>& some) { return test::delegated_batch(node, messages, some); };
  const auto good = delegate(engine, node.identity(), expiry);
  auto extended = good;
  ++extended.until_ms;
  add("a batch of a node and its engine", with({good}));
  add("a delegation to another node", with({delegate(engine, key(2).identity(), expiry)}), errc::bad_signature);
  add("a delegation with an altered end", with({extended}), errc::bad_signature);
  add("a delegation of another engine", with({delegate(key(2), node.identity(), expiry)}), errc::wrong_signer);
  add("a message that outlives its delegation", with({delegate(engine, node.identity(), expiry - 1)}),
      errc::wrong_signer);
  add("a delegation twice", with({good, good}), errc::not_canonical);
  add("an empty list of delegations", with({}), errc::bad_value);
}

/// The source is a group that needs both its members: key 1, and a nested group that needs key 2 or key 3.
void add_groups(json& all) {
  const vector_writer add{all, "payload", read_messages, "optional"};
  const auto inner = make_composite(1, {{key(2).identity()}, {key(3).identity()}}).value();
  const auto outer = make_composite(2, {{key(1).identity()}, {identity_of(inner)}}).value();
  auto tell = message(message_kind::tell);
  tell.source = identity_of(outer);
  const auto encoded = encode(tell);
  const auto signed_by = [&](std::vector<composite_descriptor> groups, const std::vector<int>& keys,
                             const identity& in_name_of) {
    composite_signature proof{std::move(groups), {}};
    for (const auto i : keys) proof.members.push_back(sign_member(key(i), in_name_of, message_hash(encoded)));
    std::ranges::sort(proof.descriptors, {}, [](const auto& group) { return identity_of(group); });
    std::ranges::sort(proof.members, {}, &member_signature::signer);
    return wrap(encoded, {proof});
  };
  add("a tell of a nested group", signed_by({outer, inner}, {1, 3}, tell.source));
  add("too few signers of a group", signed_by({outer, inner}, {2, 3}, tell.source), errc::threshold_not_met);
  add("a signer whose group has no descriptor", signed_by({outer}, {1, 3}, tell.source), errc::wrong_signer);
  add("a descriptor twice", signed_by({outer, inner, inner}, {1, 3}, tell.source), errc::not_canonical);
  add("signatures for the nested group", signed_by({outer, inner}, {1, 3}, identity_of(inner)), errc::bad_signature);
}

void add_adverts(json& all) {
  const vector_writer add{all, "advert", read_advert};
  const node_advert node{
      key(1).identity(), 1'700'000'000'000, {{"tls://192.0.2.7:4040", 10}, {"unknown://x", 1}}, {}, "Knoten ä"};
  const engine_advert engine{key(2).identity(), node.node, node.version, {{"echo", 1, 0}}, "echo"};
  const auto good = sign(node, key(1)).wire;
  add("a node advert", good);
  add("an engine advert", sign(engine, key(2)).wire);
  add("an altered address", edited(good, "34303430", "34303431"), errc::bad_signature);
  add("an altered signature", with_last_bit_flipped(good), errc::bad_signature);
  add("another format version", edited(good, "61647665727401", "61647665727402"), errc::bad_version);
}

void add_hellos(json& all) {
  const vector_writer add{all, "hello", read_hello};
  const auto minimal = encode(hello{{{"link", 1, 2}, whole_batches_protocol}, {}, 7, 42});
  add("the hello of a minimal peer", minimal);
  add("another format version", edited(minimal, "9501", "9502"), errc::bad_version);
  add("a protocol name in upper case", edited(minimal, "6c696e6b", "4c494e4b"), errc::bad_value);
}

void add_acks(json& all) {
  const vector_writer add{all, "ack", read_ack, "optional"};
  const auto ack = encode(unicast_ack{7, 3, {false, false, true}, {true, false, true}, {{2, errc::in_doubt}}, false});
  add("an ack with a gap and an error", ack);
  add("a set that ends with a zero byte", edited(ack, "c40105", "c4020500"), errc::not_canonical);
  add("an error with the code 0", edited(ack, "920232", "920200"), errc::bad_value);
}

/// Returns JSON with a line for each key and each vector, so that a change shows in a diff.
std::string vectors_as_text() {
  auto keys = json::array(), vectors = json::array();
  for (int i = 1; i <= 3; ++i)
    keys.push_back({{"seed", to_hex(seed_of(i))},
                    {"identity", meaning(key(i).identity())},
                    {"text", to_string(key(i).identity())}});
  for (const auto add : {add_payloads, add_delegations, add_groups, add_adverts, add_hellos, add_acks}) add(vectors);
  const auto lines = [](const json& list) {
    std::string text;
    for (const auto& entry : list) text += (text.empty() ? "[\n" : ",\n") + entry.dump();
    return text + "\n]";
  };
  return R"({"about": "Vectors for docs/reference/wire.md. Bytes are hexadecimal. A vector has a meaning, or the error )"
         R"(with which Hanse refuses it. wire_vectors_test.cpp writes this file.",)"
         "\n\"keys\": " +
         lines(keys) + ",\n\"vectors\": " + lines(vectors) + "}\n";
}

} // namespace

TEST_CASE("the published vectors are what the code writes, reads and refuses") {
  const std::string path = HANSE_SOURCE_DIR "/test/formats/wire_vectors.json";
  const auto text = vectors_as_text();
  if (std::getenv("HANSE_WRITE_FORMATS")) std::ofstream{path} << text;
  std::ostringstream published;
  published << std::ifstream{path}.rdbuf();
  CHECK_MESSAGE((published.str() == text), path << " differs from what the code writes now");
}

TEST_CASE("the specification names every error code with its number") {
  std::ostringstream page;
  page << std::ifstream{HANSE_SOURCE_DIR "/docs/reference/errors.md"}.rdbuf();
  for (int number = 1; number <= UINT8_MAX; ++number) {
    if (!is_known_errc(static_cast<std::uint8_t>(number))) continue;
    const auto entry = " " + std::to_string(number) + " | `" + std::string{to_string(static_cast<errc>(number))} + "`";
    CHECK_MESSAGE((page.str().find(entry) != std::string::npos), "add" << entry << " to the error codes");
  }
}

} // namespace wire_vectors_test
