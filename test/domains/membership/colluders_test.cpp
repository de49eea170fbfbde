// Up to a third of the members collude against the others. They write anything on top of any blocks, know everything
// that was written, and admit friends. None of them ranks above an honest member.
#include "domains/membership/unsigned_lace.hpp"
#include "kit/rounds.hpp"

#include <deque>

namespace colluders_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr std::uint64_t first_friend = 40, friends = 3;

/// Members 1 and 2 are honest introducers. Other honest members follow from 3 on, then the colluders. Their friends are
/// not members at first.
class plot {
public:
  explicit plot(random_source& random) : random_(random) {
    const auto others = 4 + random_.below(7);
    first_colluder_ = 3 + others - (others + 2) / 3;
    last_ = 2 + others;
    constexpr std::array<member_level, 3> limits{level_introducer, 10, 100};
    permissions p;
    for (const auto a : {domain_action::admit, domain_action::expel})
      p.level_max[static_cast<std::size_t>(a)] = limits[random_.below(limits.size())];
    admit_ = p.level_max[static_cast<std::size_t>(domain_action::admit)];
    REQUIRE(say(advert(1, 1, {who_is(1), who_is(2)}, p), 0));
    rank_ = static_cast<member_level>(2 + random_.below(110));
    levels_[1] = levels_[2] = level_introducer;
    for (std::uint64_t who = 3; who <= last_; ++who) {
      const auto level = who < first_colluder_ ? 2 + random_.below(rank_ - 1U) : rank_ + random_.below(100);
      levels_[who] = static_cast<member_level>(level);
      REQUIRE(say({1, add_op(who_is(who), levels_[who], {}, 1)}, lace_.all()));
    }
    founding_ = lace_.all();
    for (auto who = first_friend; who < first_friend + friends; ++who) lace_.introduce(who, map_);
    founded_ = std::make_unique<membership_map>(map_);
  }

  /// Returns the first promise that was broken; empty if all were kept.
  std::string run() {
    map_ = *founded_;
    known_.clear();
    broken_.clear();
    for (int i = 0; i < 24; ++i) random_.below(3) == 0 ? act_honestly() : collude();
    for (auto who = first_colluder_; who < first_friend + friends; ++who)
      if (who <= last_ || who >= first_friend) expel(who);
    are_out_ = true;
    for (int i = 0; i < 6; ++i) collude();
    are_out_ = false;
    while (lace_.all() != founding_) {
      lace_.take_back();
      said_.pop_back();
    }
    return broken_;
  }

  std::size_t attempts = 0, accepted = 0; ///< of colluders

private:
  bool say(action a, block_set view) {
    said_.push_back(std::move(a));
    if (lace_.write_and_apply(said_.back(), view, map_)) return true;
    said_.pop_back();
    return false;
  }

  void fail(std::string_view what, std::uint64_t who) {
    if (!broken_.empty()) return;
    broken_ = std::string{what} + ": " + std::to_string(who) + "; no colluder ranks above " + std::to_string(rank_) +
              ", members up to " + std::to_string(admit_) + " may admit";
    for (std::size_t i = 0; i < lace_.steps().size(); ++i) {
      const auto& a = *lace_.steps()[i].what;
      broken_ += "\n  " + std::to_string(i) + ": " + std::to_string(a.author) + " writes kind " +
                 std::to_string(static_cast<int>(a.op.kind)) + " level " + std::to_string(a.op.level) + " about";
      for (std::uint64_t about = 1; about < first_friend + friends; ++about)
        if (a.is_about(about)) broken_ += " " + std::to_string(about);
      broken_ += ", knowing";
      for (std::size_t j = 0; j < i; ++j)
        if (lace_.knows(i, j)) broken_ += " " + std::to_string(j);
    }
  }

  /// A former member can still act on an old branch if it once had a higher rank than its removal, or if colluders can
  /// cancel that removal there. The introducer promotes such a node first, as an operator has to.
  void expel(std::uint64_t who) {
    const auto gives_level = [&](const action& a) { return a.op.kind == map_op_kind::add && a.is_about(who); };
    if (!map_.is_member(who_is(who))) {
      if (std::ranges::count_if(said_, gives_level) < 2 && !may_return(who)) return;
      if (!say({1, add_op(who_is(who), 240, {}, 1)}, lace_.all())) fail("can't promote", who);
    }
    if (!say({1, revoke_op(who_is(who), 1)}, lace_.all())) fail("can't expel", who);
  }

  /// An honest member writes. It knows all its own blocks and some of the others'.
  void act_honestly() {
    const auto who = 1 + random_.below(first_colluder_ - 1);
    auto& view = known_.try_emplace(who, founding_).first->second;
    for (int i = 0; i < 4; ++i) {
      const auto news = random_.below(lace_.steps().size());
      view |= lace_.steps()[news].past | block_set{1} << news;
    }
    const auto bad = random_.below(2) == 0 ? first_colluder_ + random_.below(last_ - first_colluder_ + 1)
                                           : first_friend + random_.below(friends);
    const auto good = 3 + random_.below(first_colluder_ - 3);
    const auto number = lace_.steps().size();
    bool is_written = false;
    switch (who <= 2 ? random_.below(6) : 0) {
    case 1:
      is_written = say({who, revoke_op(who_is(bad), 1)}, view);
      break;
    case 2:
      if (bad <= last_) is_written = say({who, add_op(who_is(bad), 240, {}, 1)}, view);
      break;
    case 3:
      is_written = say({who, add_op(who_is(good), std::max<member_level>(2, levels_[good] - 1), {}, 1)}, view);
      break;
    case 4:
      if (who == 1) is_written = say({1, checkpoint_of(lace_.name_of(view))}, view);
      break;
    default:
      is_written = say({who, put_op("k" + std::to_string(who), to_bytes(std::to_string(number)), 1)}, view);
      if (!is_written) fail("an honest member can't write", who);
    }
    if (is_written) view |= block_set{1} << number;
    check();
  }

  void collude() {
    const auto count = last_ - first_colluder_ + 1;
    const auto number = random_.below(count + friends);
    const auto who = number < count ? first_colluder_ + number : first_friend + number - count;
    auto view = founding_;
    for (std::size_t i = 0; i < lace_.steps().size(); ++i)
      if ((lace_.steps()[i].past & ~view) == 0 && random_.below(4) != 0) view |= block_set{1} << i;
    ++attempts;
    if (!say(intrigue(who), view)) return;
    ++accepted;
    check();
  }

  action intrigue(std::uint64_t author) {
    const auto anybody = random_.below(3) == 0 ? first_friend + random_.below(friends) : 1 + random_.below(last_);
    switch (random_.below(8)) {
    case 0:
      return {author, revoke_op(who_is(anybody), 1)};
    case 1:
      return {author, remove_op(who_is(anybody), 1)};
    case 2:
      return {author, said_.front().op}; // the advert
    case 3:
      for (const auto& a : said_)
        if (a.op.kind == map_op_kind::checkpoint) return {author, a.op};
      [[fallthrough]];
    case 4:
      return {author, put_op("k" + std::to_string(anybody), {}, 1)};
    default:
      return {author, add_op(who_is(anybody), static_cast<member_level>(1 + random_.below(250)), {}, 1)};
    }
  }

  /// Whether only colluders have expelled `who`. They can cancel that by leaving on a fork, as rule 3 says.
  bool may_return(std::uint64_t who) const {
    bool by_colluder = false;
    for (const auto& a : said_) {
      if (a.author == who || !a.is_about(who) || a.op.kind == map_op_kind::add) continue;
      if (a.author < first_colluder_) return false;
      by_colluder = true;
    }
    return by_colluder;
  }

  void check() {
    for (std::uint64_t who = 1; who < first_colluder_; ++who)
      if (map_.level_of(who_is(who)) > levels_[who]) fail("an honest member lost power", who);
    for (auto who = first_colluder_; who <= last_; ++who)
      if (map_.level_of(who_is(who)) < (are_out_ ? level_none : rank_))
        fail("a colluder has more than it was given", who);
    for (auto who = first_friend; who < first_friend + friends; ++who)
      if (const auto level = map_.level_of(who_is(who));
          level != level_none && (are_out_ || level <= rank_ || rank_ > admit_))
        fail("a friend was let in against the rules", who);
  }

  random_source& random_;
  unsigned_lace lace_;
  membership_map map_{domain_id(), judge_fake};
  std::unique_ptr<membership_map> founded_;
  std::deque<action> said_;
  std::map<std::uint64_t, block_set> known_; ///< by honest member
  std::array<member_level, 16> levels_{};    ///< that the introducer gave
  block_set founding_ = 0;
  std::uint64_t first_colluder_ = 0, last_ = 0;
  member_level rank_ = 0;  ///< no colluder has a smaller level, no honest member a larger one
  member_level admit_ = 0; ///< the largest level that may let somebody in
  bool are_out_ = false;
  std::string broken_;
};

} // namespace

TEST_CASE("colluders: a third of the members can neither disempower honest ones nor break the rules of admission") {
  const auto base = fresh_seed();
  std::size_t attempts = 0, accepted = 0;
  for (std::uint64_t domain = 0; domain < rounds(100); ++domain) {
    const auto seed = base + domain;
    CAPTURE(seed);
    seeded_random random{seed};
    plot p{random};
    for (int run = 0; run < 100; ++run) {
      const auto broken = p.run();
      REQUIRE_MESSAGE(broken.empty(), broken);
    }
    attempts += p.attempts;
    accepted += p.accepted;
  }
  CHECK(accepted > attempts / 10); // otherwise the test would show little
  MESSAGE(accepted << " of " << attempts << " attempts were within the rules");
}

} // namespace colluders_test
