// The rules of the gate, and the lineages that it reads from call headers.
#include "hanse/protocols/routing/gate.hpp"

#include <doctest/doctest.h>

#include <set>

namespace gate_test {

using namespace hanse;
using namespace hanse::internal;

namespace {

identity numbered(std::uint8_t n) {
  return identity::trusted(identity_kind::individual, std::array<std::byte, 32>{std::byte{n}});
}

party node_called(std::uint8_t n) {
  return {numbered(n), numbered(n)};
}

const party host = node_called(1), treasurer = node_called(2), member = node_called(3), stranger = node_called(4);

/// Admits the members of a domain, and only the treasurer to "pay". The treasurer is its supervisor, too.
gate payroll() {
  const auto level_of = [](const identity&, const identity& node) -> std::uint8_t {
    return node == member.node || node == treasurer.node ? 9 : 255;
  };
  const access_rules rules{caller_set::members_of(numbered(9)), {{"pay", caller_set::only({treasurer.id})}}};
  return {host.node, engine_access::make(rules, host.node, {}, level_of).value(), {treasurer.id}};
}

bytes words(std::initializer_list<std::string_view> all) {
  msgpack_writer out;
  out.array(all.size());
  for (const auto word : all) out.text(word);
  return std::move(out).take();
}

} // namespace

TEST_CASE("gate: an entry for a member ends with its membership, and one for an identity with its expulsion") {
  std::set members{member.node, treasurer.node};
  std::set<identity> expelled;
  const auto gate_with = [&](const caller_set& callers) {
    const auto level_of = [&](const identity&, const identity& node) -> std::uint8_t {
      return members.contains(node) ? 9 : 255;
    };
    const auto is_expelled = [&](const identity& node) { return expelled.contains(node); };
    return gate{host.node, engine_access::make({callers}, host.node, {}, level_of, is_expelled).value()};
  };
  const party engine_of_treasurer{numbered(7), treasurer.node};
  const auto among = gate_with(caller_set::members_among(numbered(9), {treasurer.node, stranger.node}));
  const auto listing = gate_with(caller_set::only({engine_of_treasurer.id}));
  CHECK(among.decide({.signer = engine_of_treasurer}));
  CHECK_FALSE(among.decide({.signer = member}));
  CHECK_FALSE(among.decide({.signer = stranger}));
  CHECK_FALSE(gate_with(caller_set::members_among(numbered(9), {})).decide({.signer = member}));
  members.erase(treasurer.node);
  CHECK_FALSE(among.decide({.signer = engine_of_treasurer}));
  CHECK(listing.decide({.signer = engine_of_treasurer}));
  expelled.insert(treasurer.node);
  CHECK_FALSE(listing.decide({.signer = engine_of_treasurer}));
}

TEST_CASE("gate: a message gets only what its signer and all its namers would get") {
  const auto g = payroll();
  CHECK(g.decide({.signer = treasurer}).closed.empty());
  CHECK(g.decide({.signer = host, .named = {{member}}}).closed == std::vector<std::string_view>{"pay"});
  CHECK_FALSE(g.decide({.signer = host, .named = {{member, stranger}}}));
  CHECK_FALSE(g.decide({.signer = host, .named = {{party{}}}}));
  CHECK(g.decide({purpose::supervise, treasurer, {{host}}}));
  CHECK_FALSE(g.decide({purpose::supervise, treasurer, {{member}}}));
}

TEST_CASE("gate: a closed handler is refused by its name, also behind Python's word for the handler without a name") {
  const auto g = payroll();
  CHECK(g.decide({.signer = member, .arguments = words({"list", "pay"})}));
  CHECK_FALSE(g.decide({.signer = member, .arguments = words({"pay"})}));
  CHECK_FALSE(g.decide({.signer = member, .arguments = words({"__call__", "__call__", "pay"})}));
}

TEST_CASE("gate: while domains load, a caller waits unless everything is open to it anyway") {
  const auto g = payroll();
  CHECK(g.decide({.signer = stranger, .are_domains_loading = true}).is == verdict::kind::not_yet);
  CHECK(g.decide({.signer = member, .are_domains_loading = true}).is == verdict::kind::not_yet);
  CHECK(g.decide({.signer = host, .are_domains_loading = true}));
}

TEST_CASE("gate: an exit reason is for those to whom no handler is closed") {
  const auto g = payroll();
  CHECK(g.decide({purpose::read_exit_reason, treasurer}));
  CHECK(g.decide({purpose::see, member}));
  CHECK_FALSE(g.decide({purpose::read_exit_reason, member}));
}

TEST_CASE("lineage: the largest header travels unchanged, and more namers count as an unknown one") {
  call_header h;
  for (std::uint8_t i = 1; i <= namers_max; ++i) h.named.add(node_called(i));
  h.named.hops = UINT16_MAX;
  h.types = std::string(call_types_size_max, 'x');
  for (std::uint8_t i = 1; i <= 2 * passed_handles_max; ++i) note_passed(h.passed, numbered(i), h.named);
  auto body = encode(h);
  body.push_back(std::byte{0x90});
  const auto read = decode_call_header(split_call(body).header).value();
  CHECK(read.named == h.named);
  CHECK(read.passed == h.passed);
  CHECK(read.position.number == 0);
  const provenance from{stranger, {}, read.passed};
  CHECK(from.of(numbered(2 * passed_handles_max)) == h.named);
  h.named.add(node_called(99));
  CHECK(h.named.namers == std::vector<party>{party{}});
}

TEST_CASE("a header with too many bytes of type names is refused") {
  call_header h;
  h.types = std::string(call_types_size_max + 1, 'x');
  auto body = encode(h);
  body.push_back(std::byte{0x90});
  CHECK(decode_call_header(split_call(body).header).code() == errc::too_long);
}

TEST_CASE("lineage: an actor that names itself needs nobody's rights") {
  const provenance from{.signer = {numbered(5), member.node}};
  CHECK_FALSE(from.of(numbered(5)));
  CHECK_FALSE(from.of(member.node));
  CHECK(from.of(host.id).namers == std::vector{from.signer});
}

} // namespace gate_test
