// The three halls of workflows.cpp, and how its operator spreads their keys. Two of them share the node "annex".
#pragma once

#include "generated/workflows/box_office.hpp"

#include <hanse/actors/engine_data.hpp>
#include <hanse/actors/object_data.hpp>
#include <hanse/test/world.hpp>

namespace box_office {

template <class T>
T done(hanse::test::world& w, hanse::expected<T> result) {
  w.expect(result.has_value(), result ? "" : "the test's own step fails: " + to_string(result.error()));
  return *std::move(result);
}

class halls {
public:
  struct place {
    std::string node;
    hanse::identity id;
  };

  halls(hanse::test::world& world, outside* shared) : w_(world), shared_(shared) {
    for (const auto* name : {"hall", "annex", "garden"})
      all.push_back({all.empty() ? "hall" : "annex", w_.key(std::string{name} + " engine").identity()});
    from_ = to_ = {all[0].id};
    w_.start("hall", [this](hanse::node& n) { open(n, "hall"); });
  }

  /// The first hall is exported and imported as it is.
  void move() {
    w_.restart("hall");
    w_.work_for("hall");
    auto& n = w_["hall"];
    advert_version_ = done(w_, n.release(all[0].id, true)).advert_version;
    auto rows = done(w_, hanse::read_engine_data(n, all[0].id, {}, SIZE_MAX));
    done(w_, hanse::erase_engine_data(n, all[0].id));
    done(w_, hanse::write_engine_data(n, all[0].id, std::move(rows)));
    open(n, "hall");
  }

  /// Returns a list that can follow the present one. The first hall is in one of the two.
  std::vector<hanse::identity> draw_list(hanse::seeded_random& random) const {
    const auto chosen = (1 + random.below(7)) | (std::ranges::count(to_, all[0].id) == 0 ? 1 : 0);
    std::vector<hanse::identity> list;
    for (std::size_t i = 0; i < all.size(); ++i)
      if ((chosen >> i & 1) != 0) list.push_back(all[i].id);
    return list;
  }

  /// Whether a hall that callers may still be using would be in neither list.
  bool drops_hall(const std::vector<hanse::identity>& next) const {
    const auto is_dropped = [&](auto& id) { return std::ranges::count(to_, id) + std::ranges::count(next, id) == 0; };
    return std::ranges::any_of(used_, is_dropped);
  }

  /// No engine knows of the change before `tell`.
  void begin_change(std::vector<hanse::identity> next) {
    if (!std::exchange(has_annex, true))
      w_.start("annex", [this](hanse::node& n) {
        open(n, "annex");
        open(n, "garden");
      });
    from_ = std::exchange(to_, std::move(next));
    for (const auto& hall : all)
      if (takes_part(hall)) untold_.push_back(hall);
  }

  void tell(std::size_t count = SIZE_MAX) {
    for (; count > 0 && !untold_.empty(); --count, untold_.pop_back()) {
      w_.restart(untold_.back().node);
      done(w_, hanse::spread_keys(w_[untold_.back().node], untold_.back().id, {from_, to_}));
    }
  }

  /// Precondition of these two: all nodes run, and all halls were told.
  bool has_begun() {
    return std::ranges::all_of(all, [this](const place& hall) {
      return !takes_part(hall) || done(w_, hanse::progress_of_spread(w_[hall.node], hall.id)).has_begun;
    });
  }

  bool is_finished() {
    return !has_annex || std::ranges::all_of(all, [this](const place& hall) {
      return !takes_part(hall) || done(w_, hanse::progress_of_spread(w_[hall.node], hall.id)).is_finished;
    });
  }

  /// Callers use either list, and the new one only when its engines know of it.
  hanse::identity entry_for(const std::string& key, bool is_stale) {
    return *used_.insert(hanse::engine_for(key, is_stale || !untold_.empty() ? from_ : to_)).first;
  }

  const place& owner_of(const std::string& key) const {
    return *std::ranges::find(all, hanse::engine_for(key, to_), &place::id);
  }

  std::vector<place> running() const { return has_annex ? all : std::vector{all[0]}; }

  std::vector<place> all;
  bool has_annex = false;

private:
  static constexpr std::uint64_t quota_bytes = 4 << 20;

  bool takes_part(const place& hall) const {
    return std::ranges::count(from_, hall.id) + std::ranges::count(to_, hall.id) > 0;
  }

  void open(hanse::node& n, const std::string& name) {
    hanse::engine_options options{.key = w_.key(name + " engine")};
    options.advert_version = name == "hall" ? advert_version_ : 0;
    options.store_quota_bytes = quota_bytes;
    done(w_, n.spawn_engine<hall_actor, hall>(options, shared_));
  }

  hanse::test::world& w_;
  outside* shared_;
  std::vector<hanse::identity> from_, to_;
  std::vector<place> untold_;
  std::set<hanse::identity> used_;
  std::uint64_t advert_version_ = 0;
};

} // namespace box_office
