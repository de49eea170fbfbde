// Signed values, certificates and sealed values, alone and between engines.
#include "actors/ballots.hpp"
#include "actors/two_nodes.hpp"
#include "kit/seeds.hpp"

#include "hanse/test/world.hpp"

#include <caf/init_global_meta_objects.hpp>
#include <unordered_map>
#include <unordered_set>

namespace signed_test {

using namespace hanse;
using ballots::vote;
using hanse::test::world;

namespace {

template <class T>
struct holder {
  static constexpr auto signed_as = "holder";
  T content;

  template <class Inspector>
  friend bool inspect(Inspector& f, holder& x) {
    return f.object(x).fields(f.field("content", x.content));
  }
};

template <class T>
errc refusal_of_signing(T content) {
  try {
    sign(key_of(1), holder<T>{std::move(content)}, "");
  } catch (const signing_error& e) {
    return e.why.code;
  }
  return errc::none;
}

/// The next version of a vote.
struct grown_vote {
  static constexpr auto signed_as = "vote";
  std::uint64_t round = 0;
  std::string block;
  std::optional<std::string> reason;

  template <class Inspector>
  friend bool inspect(Inspector& f, grown_vote& x) {
    return f.object(x).fields(f.field("round", x.round), f.field("block", x.block), f.field("reason", x.reason));
  }
};

/// A block that contains the certificate of its parent.
struct chained {
  static constexpr auto signed_as = "chained";
  std::optional<certificate<chained>> parent;

  template <class Inspector>
  friend bool inspect(Inspector& f, chained& x) {
    return f.object(x).fields(f.field("parent", x.parent));
  }
};

signed_value<vote> vote_of(std::uint64_t n, const std::string& block, std::string_view context = "chain 1") {
  return sign(key_of(n), vote{1, block}, context);
}

/// A vote of about `size` bytes, with a field that `vote` does not have.
signed_value<vote> padded_vote_of(std::uint64_t n, const std::string& block, std::size_t size) {
  return signed_value<vote>::decode(sign(key_of(n), grown_vote{1, block, std::string(size, 'x')}, "chain 1").wire())
      .value();
}

signer_group first_four() {
  return *signer_group::quorum_of(
      {key_of(1).identity(), key_of(2).identity(), key_of(3).identity(), key_of(4).identity()});
}

struct ballot_types {
  ballot_types() { caf::init_global_meta_objects<caf::id_block::ballots>(); }
};

/// Four durable voters on nodes of their own, and a client. Each voter has an opinion.
struct voters : ballot_types {
  explicit voters(const std::array<std::string, 4>& opinions = {"good", "good", "good", "good"}) {
    for (std::size_t i = 1; i <= 4; ++i)
      w.start(std::to_string(i), [i, opinion = opinions.at(i - 1)](node& n) {
        REQUIRE(n.spawn_engine<voter_actor, ballots::voter>({.key = key_of(i)}, first_four(), opinion));
      });
    w.start("client");
  }

  voter_actor at(std::uint64_t n) { return w["client"].remote<voter_actor>(key_of(n).identity()); }

  test::engine_report poll() {
    const auto before = w.events().size();
    REQUIRE(w.ask<void>(at(1), ballots::poll_atom_v, std::string{"tea"}));
    REQUIRE(w.run_until([&] { return w.events().size() > before; }, 120'000));
    return w.events().back();
  }

  world w{test::seed()};
};

} // namespace

TEST_CASE("signed: a value says who signed it, in which context") {
  const auto v = vote_of(1, "a");
  CHECK(v->block == "a");
  CHECK(v.is_by(key_of(1).identity(), "chain 1"));
  CHECK_FALSE(v.is_by(key_of(1).identity(), "chain 2"));
  CHECK_FALSE(v.is_by(key_of(2).identity(), "chain 1"));
  CHECK(std::get<0>(*decode_body<signed_value<vote>>(*encode_body(v))) == v);
  CHECK(signed_value<holder<int>>::decode(v.wire()).code() == errc::bad_type);
}

TEST_CASE("signed: an empty value is by nobody, and cannot be written or read") {
  const signed_value<vote> none;
  CHECK_FALSE(none);
  CHECK_FALSE(none.is_by(identity{}, ""));
  CHECK_FALSE(encode_body(none));
  CHECK_FALSE(decode_body<signed_value<vote>>(*encode_body(caf::byte_buffer{})));
}

TEST_CASE("signed: equal values have equal bytes, or signing is refused") {
  const auto hash_of = [](auto x) { return sign(key_of(1), holder<decltype(x)>{x}, "").hash(); };
  CHECK(hash_of(std::vector{1.5, -0.0}) == hash_of(std::vector{1.5, 0.0}));
  CHECK(hash_of(-0.0F) == hash_of(0.0F));
  CHECK(hash_of(std::nan("1")) == hash_of(-std::nan("2")));
  CHECK(hash_of(-1.0) != hash_of(1.0));
  CHECK(hash_of(std::map<int, int>{{1, 2}, {3, 4}}) == hash_of(std::map<int, int>{{3, 4}, {1, 2}}));
  CHECK(hash_of(std::set{2, 1}) == hash_of(std::set{1, 2}));
  std::unordered_set<int> set{0};
  std::unordered_map<int, int> map{{0, 0}};
  for (int n = 1; n < 40; ++n) {
    set.insert(13 * n);
    map.emplace(n * n, n);
    CHECK(refusal_of_signing(set) == errc::not_canonical);
    CHECK(refusal_of_signing(map) == errc::not_canonical);
  }
}

TEST_CASE("signed: a value keeps its bytes at a node with another version of its type") {
  const auto newer = sign(key_of(1), grown_vote{1, "a", "because"}, "chain 1");
  const auto at_older = decode_body<signed_value<vote>>(*encode_body(newer));
  REQUIRE_MESSAGE(at_older, to_string(at_older.error()));
  CHECK(std::get<0>(*at_older)->block == "a");
  CHECK(*encode_body(std::get<0>(*at_older)) == *encode_body(newer));
  const auto at_newer = signed_value<grown_vote>::decode(vote_of(1, "a").wire());
  REQUIRE(at_newer);
  CHECK_FALSE(at_newer->value().reason);
  CHECK(at_newer->wire() == vote_of(1, "a").wire());
}

TEST_CASE("signed: a collector makes one certificate in any order, and ignores repetitions and outsiders") {
  std::vector arrivals{vote_of(1, "a"), vote_of(1, "a"), vote_of(2, "a"),           vote_of(3, "a"),
                       vote_of(3, "b"), vote_of(9, "a"), vote_of(4, "a", "chain 2")};
  seeded_random random{1};
  for (int run = 0; run < 50; ++run) {
    std::swap(arrivals[random.below(arrivals.size())], arrivals[random.below(arrivals.size())]);
    collector<vote> votes{first_four(), "chain 1"};
    int completed = 0;
    for (const auto& v : arrivals) completed += votes.add(v).has_value();
    CHECK(completed == 1);
    CHECK_FALSE(votes.add(vote_of(4, "a")));
    const auto quorum = votes.certificate();
    REQUIRE(quorum);
    CHECK(quorum->is_by(first_four(), "chain 1"));
    CHECK(quorum->value().block == "a");
    CHECK(quorum->votes().size() == 4);
    CHECK(signed_value<vote>::decode(quorum->wire()).code() == errc::bad_type);
    REQUIRE(votes.conflicts().size() == 1);
    CHECK(votes.conflicts().front().signer() == key_of(3).identity());
  }
}

TEST_CASE("signed: a collector keeps two values of a member, and knows a quorum that disagrees") {
  collector<vote> votes{first_four(), "chain 1"};
  for (const auto* block : {"a", "b", "c", "d"}) votes.add(vote_of(1, block));
  votes.add(vote_of(2, "e"));
  CHECK(votes.votes().size() == 3);
  CHECK_FALSE(votes.has_quorum());
  votes.add(vote_of(3, "f"));
  CHECK(votes.has_quorum());
  CHECK_FALSE(votes.certificate());
}

TEST_CASE("signed: a full collector takes from a member what exceeds its share") {
  collector<vote> votes{first_four(), "chain 1"};
  votes.add(vote_of(1, "a"));
  votes.add(padded_vote_of(4, "y", 2 << 20));
  CHECK(votes.votes().size() == 2);
  votes.add(padded_vote_of(4, "z", 62 << 20));
  REQUIRE(votes.votes().size() == 2);
  CHECK(votes.votes().back()->block == "y");
  votes.add(vote_of(2, "a"));
  CHECK(votes.add(vote_of(3, "a")));
}

TEST_CASE("signed: a collector that lacks room keeps a certificate, and the votes of members that the group needs") {
  const auto lost = [](const signer_group& group, std::initializer_list<signed_value<vote>> votes) {
    collector<vote> all{group, "chain 1"};
    for (const auto& v : votes) all.add(v);
    const internal::scarce_room scarce{10'000};
    return votes.size() - std::get<0>(decode_body<collector<vote>>(*encode_body(all)).value()).votes().size();
  };
  CHECK(lost(first_four(), {padded_vote_of(1, "a", 2000), padded_vote_of(2, "b", 2000)}) == 0);
  CHECK(lost(first_four(), {padded_vote_of(1, "a", 2000), padded_vote_of(1, "b", 2000)}) == 1);
  CHECK(lost(first_four(), {vote_of(1, "a"), padded_vote_of(2, "b", 3000)}) == 1);
  CHECK(lost(first_four(), {padded_vote_of(1, "a", 3000), padded_vote_of(2, "a", 3000)}) == 0);
  CHECK(lost(*signer_group::of(1, first_four().members()), {padded_vote_of(1, "a", 3000)}) == 0);
}

TEST_CASE("signed: a member that pads its votes keeps no others out of a stored collector") {
  for (const std::size_t padding : {262'000, 523'900, 524'000, 900'000}) {
    CAPTURE(padding);
    voters v;
    for (const auto* block : {"y", "z"}) REQUIRE(v.w.ask<void>(v.at(1), padded_vote_of(4, block, padding)));
    for (const std::uint64_t n : {1, 2, 3}) REQUIRE(v.w.ask<void>(v.at(1), vote_of(n, "a")));
    const auto decided = v.w.ask<certificate<vote>>(v.at(1), ballots::decided_atom_v);
    REQUIRE(decided);
    CHECK((*decided)->block == "a");
  }
}

TEST_CASE("signed: a stored collector is read whole, although a member exceeds its share") {
  const std::vector stored{padded_vote_of(4, "y", 523'900), padded_vote_of(4, "z", 523'900)};
  const auto body = *encode_body(std::tuple{first_four(), std::string{"chain 1"}, stored});
  const auto votes = std::get<0>(decode_body<collector<vote>>(body).value());
  CHECK((votes.votes() == stored));
  CHECK((*encode_body(votes) == body));
}

TEST_CASE("signed: a digest is a field of 32 bytes, which people may write in hexadecimal") {
  const auto hash = vote_of(1, "a").hash();
  const auto read = signed_value<holder<digest>>::decode(sign(key_of(1), holder<digest>{hash}, "").wire());
  CHECK(read.value()->content == hash);
  CHECK(*encode_body(hash) == *encode_body(to_bytes(hash.view())));
  CHECK(*encode_message(caf::make_message(hash)) == *encode_body(hash));
  for (const auto& text : {to_hex(hash.view()), "0x" + to_hex(hash.view())})
    CHECK(std::get<0>(decode_body<digest>(*encode_body(text)).value()) == hash);
  CHECK(decode_body<digest>(*encode_body(bytes(31))).code() == errc::bad_value);
  CHECK(decode_body<digest>(*encode_body(std::string{"00"})).code() == errc::bad_value);
}

TEST_CASE("signed: values that are nested too deeply are refused, and do not exhaust the stack") {
  const auto key = key_of(1);
  const auto chain_of = [&key](int links) {
    auto last = sign(key, chained{}, "").untyped();
    while (--links > 0) {
      msgpack_writer value;
      value.array(1);
      value.blob(last.wire());
      last = evidence::sign(key, {"chained", "", std::move(value).take()}).value();
    }
    return last;
  };
  CHECK(signed_value<chained>::from(chain_of(250)));
  CHECK(signed_value<chained>::from(chain_of(1000)).code() == errc::too_deep);
}

TEST_CASE("signed: only two values of one signer and context are read as a conflict") {
  const auto is_conflict = [](const signed_value<vote>& a, const signed_value<vote>& b) {
    return decode_body<conflict<vote>>(*encode_body(std::pair{a, b})).has_value();
  };
  CHECK(is_conflict(vote_of(1, "a"), vote_of(1, "b")));
  CHECK_FALSE(is_conflict(vote_of(1, "a"), vote_of(1, "a")));
  CHECK_FALSE(is_conflict(vote_of(1, "a"), vote_of(2, "b")));
  CHECK_FALSE(is_conflict(vote_of(1, "a"), vote_of(1, "b", "chain 2")));
}

TEST_CASE("signed: a value may contain a certificate of its own type, which is verified with it") {
  collector<chained> votes{key_of(1).identity(), ""};
  const auto parent = votes.add(sign(key_of(1), chained{}, ""));
  REQUIRE(parent);
  const auto child = sign(key_of(2), chained{parent}, "");
  CHECK(signed_value<chained>::decode(child.wire())->value().parent == parent);
  auto said = child.untyped().said();
  said.value.back() ^= std::byte{1};
  CHECK(signed_value<chained>::from(*evidence::sign(key_of(2), said)).code() == errc::bad_signature);
}

TEST_CASE("signed: a durable engine collects votes across crashes, and passes the certificate on") {
  voters v;
  for (const std::uint64_t n : {2, 3, 4}) {
    CHECK_FALSE(v.w.ask<certificate<vote>>(v.at(1), ballots::decided_atom_v));
    const auto cast = v.w.ask<signed_value<vote>>(v.at(n), ballots::cast_atom_v, std::string{"a"});
    REQUIRE(cast);
    CHECK(cast->is_by(key_of(n).identity(), "chain 1"));
    REQUIRE(v.w.ask<void>(v.at(1), *cast));
    v.w.crash("1");
    v.w.restart("1");
    v.w.run_for(30'000);
  }
  const auto decided = v.w.ask<certificate<vote>>(v.at(1), ballots::decided_atom_v);
  REQUIRE_MESSAGE(decided, to_string(decided.error()));
  CHECK(decided->is_by(first_four(), "chain 1"));
  REQUIRE(v.w.ask<void>(v.at(1), vote_of(2, "b")));
  REQUIRE(v.w.events().size() == 1);
  CHECK(v.w.events().front().fields.at("by") == to_string(key_of(2).identity()));
}

TEST_CASE("signed: an engine seals a value that only its recipient opens") {
  voters v;
  const auto box = v.w.ask<sealed<vote>>(v.at(1), ballots::hide_atom_v, std::string{"my bid"}, key_of(2).identity());
  REQUIRE(box);
  CHECK(as_text(*encode_body(*box)).find("my bid") == std::string_view::npos);
  CHECK(*v.w.ask<std::string>(v.at(2), *box) == "my bid");
  CHECK(*v.w.ask<std::string>(v.at(3), *box) == "wrong_recipient");
}

TEST_CASE("signed: an engine gets a group's certified answer although a member disagrees") {
  voters v{{"good", "bad", "good", "good"}};
  const auto agreed = v.poll();
  CHECK(agreed.name == "agreed");
  CHECK(agreed.fields.at("on") == "tea is good");
  v.w.crash("3");
  const auto split = v.poll();
  CHECK(split.name == "no_agreement");
  CHECK(split.fields.at("why").find("2 of 4 count for the most frequent of 2 different answers") != std::string::npos);
}

TEST_CASE("signed: between real nodes, an answer is bound to its question, and a forged vote reaches no handler") {
  const ballot_types types;
  node_fixture f;
  const auto here = f.start("mem://here"), there = f.start("mem://there");
  for (std::uint64_t n = 1; n <= 3; ++n)
    REQUIRE(there->spawn_engine<voter_actor, ballots::voter>({.key = key_of(n), .may_lose_data = true}, first_four(),
                                                             std::string{"good"}));
  REQUIRE(here->add(there->ticket()));
  const auto agreed = here->certify<std::string, voter_actor>(first_four(), ballots::think_atom_v, "tea");
  REQUIRE_MESSAGE(agreed, to_string(agreed.error()));
  const auto later = certificate<answer_to<std::string>>::decode(agreed->wire()).value();
  CHECK(later.is_by(first_four(), "voter/1.0"));
  CHECK(later->result == "tea is good");
  CHECK(later->answers<voter_actor>(ballots::think_atom_v, "tea"));
  CHECK_FALSE(later->answers<voter_actor>(ballots::think_atom_v, "coffee"));

  const auto send = [&](bytes body) {
    auto p = note_to({}, key_of(1).identity(), {"voter", 1, 0}, shared_bytes{std::move(body)});
    p.message.kind = message_kind::ask;
    return here->send(std::move(p)).get().fault;
  };
  auto body = *encode_body(vote_of(2, "a"));
  CHECK_FALSE(send(body));
  body.back() ^= std::byte{1};
  const auto refused = send(body);
  REQUIRE(refused);
  CHECK(refused->code == errc::schema_mismatch);
}

} // namespace signed_test
