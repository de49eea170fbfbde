// Checks the promises of docs/reference/blocklace.md for every short history of three small domains, in every order of
// arrival. It uses the production graph and map, but no signatures. Histories that end in the same set of blocks must
// give the same state, and only the first of them is continued. HANSE_SMALL_WORLDS is the number of operations after
// the founding ones.
#include "domains/membership/naive_map.hpp"
#include "domains/membership/unsigned_lace.hpp"

#include <unordered_map>

namespace small_worlds_test {

using namespace hanse;
using namespace hanse::test;

namespace {

struct small_world {
  std::vector<action> founding;
  std::vector<action> actions;
  std::uint64_t forker = 0;           ///< the member that may write on top of any of its own blocks
  std::vector<std::uint64_t> honest;  ///< lose only what others take from them, and can write while they are members
  std::vector<std::uint64_t> judges;  ///< nobody else can take power from them, so their cuts are final
  std::vector<std::uint64_t> members; ///< all nodes that may become members
};

/// Introducer 1, an honest member 3 (level 10), a moderator 4 (level 5) that forks, and 5, a friend of 4.
small_world with_ranks() {
  small_world w;
  w.founding = {advert(1, 1, {who_is(1)}), {1, add_op(who_is(3), 10, {}, 1)}, {1, add_op(who_is(4), 5, {}, 1)}};
  w.actions = {{1, add_op(who_is(4), 200, {}, 1), 200},
               {1, revoke_op(who_is(4), 1), level_none},
               {1, add_op(who_is(4), 5, {}, 2)},
               {1, revoke_op(who_is(5), 1), level_none},
               {1, add_op(who_is(3), 4, {}, 1)},
               {3, add_op(who_is(5), 20, {}, 1)},
               {3, revoke_op(who_is(4), 1), level_none},
               {5, revoke_op(who_is(4), 1), level_none},
               {3, put_op("k", to_bytes("3"), 1)},
               {3, remove_op(who_is(3), 1)},
               {1, remove_op(who_is(4), 1)},
               {4, remove_op(who_is(4), 1)},
               {5, put_op("k", to_bytes("5"), 1)},
               {4, add_op(who_is(5), 6, {}, 1)},
               {4, revoke_op(who_is(3), 1), level_none},
               {4, add_op(who_is(3), 150, {}, 1), 150},
               {4, put_op("k", to_bytes("4"), 1)},
               {5, add_op(who_is(4), 7, {}, 1)},
               {5, revoke_op(who_is(3), 1), level_none},
               {5, add_op(who_is(3), 9, {}, 1)}};
  w.forker = 4;
  w.honest = {1, 3, 4};
  w.judges = {1};
  w.members = {1, 3, 4, 5};
  return w;
}

/// Introducers 1 and 2, a member 3, and 5, a friend of 2. A newer advert names only 1, and the next one both again. The
/// owner's key writes, too.
small_world with_adverts() {
  small_world w;
  const std::vector both{who_is(1), who_is(2)};
  w.founding = {advert(1, 1, both), {1, add_op(who_is(3), 10, {}, 1)}};
  w.actions = {advert(1, 2, {who_is(1)}),
               {1, add_op(who_is(2), 10, {}, 1), 10},
               {1, revoke_op(who_is(2), 1), level_none},
               {1, put_op("k", to_bytes("1"), 1)},
               {1, add_op(domain_id(), 20, {}, 1)},
               {1, remove_op(who_is(2), 1)},
               advert(1, 3, both),
               advert(2, 1, both),
               advert(2, 2, {who_is(1)}),
               {1, add_op(who_is(5), 10, {}, 1)},
               {1, add_op(who_is(3), 9, {}, 1)},
               {2, remove_op(who_is(2), 1)},
               {3, remove_op(who_is(3), 1)},
               {2, add_op(who_is(5), 10, {}, 1)},
               {2, put_op("k", to_bytes("2"), 1)},
               {2, revoke_op(who_is(3), 1), level_none},
               advert(3, 1, both),
               advert(3, 2, {who_is(1)}),
               {3, put_op("k", to_bytes("3"), 1)},
               advert(5, 1, both),
               {5, add_op(who_is(2), 20, {}, 1)},
               {domain_owner, revoke_op(who_is(2), 1), level_none}};
  w.forker = 2;
  w.honest = {1, 2, 3};
  w.judges = {1, domain_owner};
  w.members = {1, 2, 3, 5};
  return w;
}

/// Introducer 1, members 3 and 4, and 5, a friend of 4. One value takes more than half of a share. The owner and 4 sign
/// checkpoints of the first operations of 3 and 4, which are invalid on top of other blocks.
small_world with_checkpoint() {
  constexpr std::size_t half = map_share_bytes / 2 + 1;
  small_world w;
  w.founding = {advert(1, 1, {who_is(1)}), {1, add_op(who_is(3), 10, {}, 1)}, {1, add_op(who_is(4), 5, {}, 1)}};
  w.actions = {{1, revoke_op(who_is(4), 1), level_none},
               {4, add_op(who_is(5), 20, {}, 1)},
               {3, put_op("k", to_bytes("3"), 1), 0, half},
               {5, put_op("k", to_bytes("5"), 1)}};
  unsigned_lace first;
  membership_map map{domain_id(), judge_fake};
  for (const auto& a : w.founding) REQUIRE(first.write(a, first.all(), map));
  for (const auto deed : {1U, 2U}) {
    REQUIRE(first.write(w.actions[deed], first.all(), map));
    const auto past = first.name_of(first.all());
    map.forget(first.steps().back().b);
    first.take_back();
    w.actions.push_back({3, checkpoint_of(past, domain_owner)});
    w.actions.push_back({4, checkpoint_of(past, domain_owner)});
    w.actions.push_back({3, checkpoint_of(past, 4)});
  }
  w.forker = 4;
  w.honest = {1, 3};
  w.members = {1, 3, 4, 5};
  return w;
}

class explorer {
public:
  explicit explorer(const small_world& w) : world_(w) {
    for (const auto& a : world_.founding) REQUIRE(lace_.write_and_apply(a, lace_.all(), founded_));
    founding_ = lace_.all();
    for (std::uint64_t who = 1; who < 10; ++who) lace_.introduce(who, founded_);
  }

  void run(std::size_t operations) { go_on(operations, founded_); }

  std::uint64_t histories = 0; ///< sets of blocks, multiplied by the possible orders of arrival
  std::size_t steps = 0;       ///< blocks that the map has accepted
  std::size_t sets = 0;
  std::string broken; ///< the first broken promise and its history

private:
  const std::vector<unsigned_lace::step>& all_steps() const { return lace_.steps(); }
  std::size_t founding_size() const { return world_.founding.size(); }
  const action& deed(std::size_t i) const { return *all_steps()[i].what; }

  /// Whether `author` could write on top of `view`: it contains the past of its blocks and, if the author does not
  /// fork, all of the author's blocks.
  bool is_view_of(std::uint64_t author, block_set view) const {
    for (std::size_t i = founding_size(); i < all_steps().size(); ++i) {
      const bool has = (view >> i & 1) != 0;
      if (has && (all_steps()[i].past & ~view) != 0) return false;
      if (!has && deed(i).author == author && author != world_.forker) return false;
    }
    return true;
  }

  void go_on(std::size_t operations, const membership_map& before) {
    const auto everything = lace_.all();
    auto map = before;
    for (const auto& a : world_.actions)
      for (auto view = founding_; view <= everything; view += founding_ + 1) {
        if (!broken.empty()) return;
        if (!is_view_of(a.author, view)) continue;
        const bool is_written = lace_.write_and_apply(a, view, map);
        if (view == everything && is_written != may(before, a).value_or(is_written))
          return fail((is_written ? "allowed against the rules:" : "refused against the rules:") + text_of(a));
        if (!is_written) continue;
        ++steps;
        if (check(map) && operations > 1) go_on(operations - 1, map);
        lace_.take_back();
        map = before;
      }
  }

  /// Whether the rules allow `a` to an author that knows all blocks. Nothing if that does not follow from the members'
  /// levels.
  static std::optional<bool> may(const membership_map& map, const action& a) {
    const auto& author = who_is(a.author);
    const auto own = map.level_of(author);
    const auto* about = std::get_if<identity>(&a.op.key);
    const auto theirs = about ? map.level_of(*about) : level_none;
    if (a.size != 0 || a.op.kind == map_op_kind::configure || a.op.kind == map_op_kind::checkpoint) return std::nullopt;
    if (own == level_none) return false;
    if (a.op.kind == map_op_kind::add) return map.may(author, domain_action::admit) && own < a.op.level && own < theirs;
    if (!about) return map.may(author, domain_action::record);
    if (a.op.kind == map_op_kind::remove && *about == author) return true;
    return theirs != level_none && map.may(author, domain_action::expel) && own < theirs;
  }

  /// Checks all promises unless this set of blocks is known. Returns whether it is new.
  bool check(membership_map& map) {
    std::uint64_t set = 0;
    for (const auto& s : all_steps()) set += std::hash<digest>{}(s.whole.id);
    const auto state = std::hash<digest>{}(map.state_hash());
    const auto [known, is_new] = states_.try_emplace(set, state);
    if (known->second != state) return fail("another order of arrival gives another state"), false;
    if (!is_new) return false;
    ++sets;
    histories += orders();
    for (const auto who : world_.honest) check_honest(map, who);
    for (std::size_t c = founding_size(); c < all_steps().size(); ++c)
      if (deed(c).leaves != 0 && std::ranges::find(world_.judges, deed(c).author) != world_.judges.end())
        check_taken(map, c);
    if (set % 16 == 0) check_repair(map);
    if (set % 16 == 1) check_at_once(map);
    if (set % 8 == 2) check_rules(map);
    return true;
  }

  /// The number of orders in which the blocks after the founding ones may arrive.
  std::uint64_t orders() const {
    const auto count = all_steps().size() - founding_size();
    std::vector<std::uint64_t> ways(std::size_t{1} << count);
    ways[0] = 1;
    for (std::size_t arrived = 0; arrived < ways.size(); ++arrived)
      for (std::size_t i = 0; i < count; ++i)
        if ((arrived >> i & 1) == 0 && (all_steps()[founding_size() + i].past >> founding_size() & ~arrived) == 0)
          ways[arrived | std::size_t{1} << i] += ways[arrived];
    return ways.back();
  }

  /// Another node receives all blocks in one message and in a different order.
  void check_at_once(const membership_map& map) {
    membership_map fresh{domain_id(), judge_fake};
    std::vector<block_index> order;
    for (block_set arrived = 0; arrived != lace_.all();)
      for (auto i = all_steps().size(); i-- > 0;) {
        const auto& s = all_steps()[i];
        if ((arrived >> i & 1) != 0 || (s.past & ~arrived) != 0) continue;
        if (!fresh.allows(lace_.graph(), s.b, s.whole.payload, false))
          return fail("what was allowed is forbidden in another order");
        order.push_back(s.b);
        arrived |= block_set{1} << i;
        break;
      }
    map_effects changes;
    fresh.apply(lace_.graph(), order, changes);
    if (fresh.state_hash() != map.state_hash()) fail("all at once gives another state");
  }

  void check_rules(const membership_map& map) {
    naive_map plain{all_steps().size()};
    for (const auto& s : all_steps()) {
      plain.add(s.whole, s.what->op);
      if (!plain.is_valid(s.whole.id)) return fail("the rules, written plainly, forbid the last step");
    }
    if (!(shown(map) == plain.of_all())) fail("the rules, written plainly, give another state");
  }

  void check_honest(membership_map& map, std::uint64_t who) {
    const bool is_untouched = std::ranges::none_of(all_steps(), [&](const unsigned_lace::step& s) {
      return s.what->is_about(who) && (s.what->leaves != 0 || s.what->op.kind == map_op_kind::remove);
    });
    if (is_untouched && map.level_of(who_is(who)) > level_default) return fail("somebody lost what nobody took", who);
    if (!map.may(who_is(who), domain_action::record)) return;
    action says{who, put_op("hello", {}, 1)};
    if (!lace_.write(says, lace_.all(), map)) return fail("a member can't write", who);
    map.forget(all_steps().back().b);
    lace_.take_back();
  }

  /// The target of step `c`, and members that only the target admitted concurrently, may regain power only through
  /// others.
  void check_taken(const membership_map& map, std::size_t c) {
    std::set<std::uint64_t> fallen;
    for (const auto who : world_.members)
      if (deed(c).is_about(who)) fallen.insert(who);
    const auto target = *fallen.begin();
    const auto is_let_in_by_others = [&](std::uint64_t who) {
      for (std::size_t i = 0; i < all_steps().size(); ++i)
        if (deed(i).is_about(who) && deed(i).op.kind == map_op_kind::add &&
            (lace_.knows(c, i) || !fallen.contains(deed(i).author)))
          return true;
      return false;
    };
    for (const auto who : world_.members)
      if (who == 5 && who != target && !is_let_in_by_others(who)) fallen.insert(who);
    std::uint64_t known = 0; // the version of the newest advert
    for (std::size_t i = 0; i < all_steps().size(); ++i)
      if (deed(i).op.kind == map_op_kind::configure && lace_.knows(c, i))
        known = std::max(known, judge_fake(deed(i).op.value)->version);
    for (std::size_t i = 0; i < all_steps().size(); ++i) {
      const auto& a = deed(i);
      if (a.op.kind == map_op_kind::configure) {
        const auto& terms = *judge_fake(a.op.value);
        const bool names_it = std::ranges::find(terms.introducers, who_is(target)) != terms.introducers.end();
        if (names_it && terms.version > known) return; // the owner has given the power back
      }
      const bool gives = a.op.kind == map_op_kind::add && a.op.level < deed(c).leaves;
      // another member has given the power back
      if (gives && a.is_about(target) && lace_.knows(i, c) && !fallen.contains(a.author)) return;
    }
    for (const auto who : fallen) {
      const auto least = who == target ? deed(c).leaves : level_none;
      if (map.level_of(who_is(who)) < least) return fail("power is back that was taken away", who);
    }
  }

  /// The owner can always repair a domain by naming a new introducer, who can expel everybody else.
  void check_repair(const membership_map& now) {
    static const auto rescue = advert(9, 9, {who_is(9)});
    static const std::array<action, 5> expel{{{9, revoke_op(who_is(1), 1)},
                                              {9, revoke_op(who_is(2), 1)},
                                              {9, revoke_op(who_is(3), 1)},
                                              {9, revoke_op(who_is(4), 1)},
                                              {9, revoke_op(who_is(5), 1)}}};
    auto map = now;
    if (!lace_.write_and_apply(rescue, lace_.all(), map)) return fail("the owner's new introducer can't begin");
    std::size_t written = 1;
    for (const auto& a : expel)
      if (map.is_member(std::get<identity>(a.op.key)) && lace_.write_and_apply(a, lace_.all(), map)) ++written;
    if (map.member_ids() != std::vector{who_is(9)}) fail("the owner's new introducer can't expel everybody");
    for (; written > 0; --written) lace_.take_back();
  }

  std::string text_of(const action& a) const {
    auto text = " " + std::to_string(a.author) + " writes kind " + std::to_string(static_cast<int>(a.op.kind)) +
                " level " + std::to_string(a.op.level) + " about";
    for (const auto about : world_.members)
      if (a.is_about(about)) text += " " + std::to_string(about);
    return text;
  }

  void fail(const std::string& what, std::uint64_t who = 0) {
    if (!broken.empty()) return;
    broken = what + (who == 0 ? "" : ": " + std::to_string(who));
    for (std::size_t i = 0; i < all_steps().size(); ++i) {
      broken += "\n  " + std::to_string(i) + ":" + text_of(deed(i)) + ", knowing";
      for (std::size_t j = 0; j < i; ++j)
        if (lace_.knows(i, j)) broken += " " + std::to_string(j);
    }
  }

  const small_world& world_;
  unsigned_lace lace_;
  membership_map founded_{domain_id(), judge_fake};
  block_set founding_ = 0;
  std::unordered_map<std::uint64_t, std::uint64_t> states_; ///< by set of blocks
};

} // namespace

TEST_CASE("small worlds: every small history keeps the rules of authority, in every order of arrival") {
  const auto* wanted = std::getenv("HANSE_SMALL_WORLDS");
#ifdef HANSE_SLOW_BUILD
  constexpr auto usual = 3;
#else
  constexpr auto usual = 4; // half a minute; 5: a quarter of an hour
#endif
  const auto operations = wanted ? std::strtoul(wanted, nullptr, 10) : usual;
  std::uint64_t histories = 0;
  std::size_t steps = 0, sets = 0;
  for (const auto& world : {with_ranks(), with_adverts(), with_checkpoint()}) {
    explorer e{world};
    e.run(operations);
    CHECK_MESSAGE(e.broken.empty(), e.broken);
    histories += e.histories;
    steps += e.steps;
    sets += e.sets;
  }
  MESSAGE(histories << " histories of " << sets << " sets of blocks, in " << steps << " steps");
}

} // namespace small_worlds_test
