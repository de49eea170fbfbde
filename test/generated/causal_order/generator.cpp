// Generates errands that engines pass on to each other, and checks causal order with the engines' own vector clocks.
// It draws the kinds of engine, handle and acquaintance, and cuts ways, stops engines, restarts nodes and moves
// engines. With --clean, all engines are durable, no option is set, and each round restarts a node cleanly.
#include "generated/generator.hpp"
#include "generated/causal_order/couriers.hpp"

#include <hanse/actors/engine_data.hpp>

#include <algorithm>
#include <array>

namespace order {
namespace {

constexpr std::array<const char*, 4> nodes{"a", "b", "c", "d"};
constexpr std::size_t courier_count = 5;
constexpr time_ms patience_ms = 120'000; ///< longer than the longest backoff of dials and outboxes

enum class cast : std::uint8_t { plain, durable, mixed };

class story {
public:
  story(hanse::test::world& world, bool is_clean) : w_(world), is_clean_(is_clean) {
    for (const auto* name : nodes) w_.start(name);
    if (below(2) == 0) w_.domain("lab", {nodes.begin(), nodes.end()});
    for (std::size_t i = 0; i < courier_count; ++i) {
      const bool is_durable = cast_ == cast::durable || (cast_ == cast::mixed && below(2) == 0);
      plan_.posts.push_back(
          {w_.key("courier " + std::to_string(i)).identity(), nodes.at(i < 3 ? i : below(4)), is_durable});
      spawn(i);
    }
    if (below(8) == 0 && !is_clean_ && w_.number_fault("stranger")) {
      has_stranger_ = true;
      done(w_["b"].set_trust(w_["a"].id(), hanse::trust_default - 1), "b distrusts a");
    }
    w_.run_for(3'000);
  }

  ~story() {
    for (const auto& name : w_.node_names()) w_.crash(name); // their engines point to the story
  }
  story(const story&) = delete;
  story& operator=(const story&) = delete;

  void tell() {
    for (auto rounds = 1 + below(3); rounds > 0; --rounds) {
      const auto from = below(courier_count), to = other_than(from);
      const auto stopped = cast_ == cast::durable && below(4) == 0 && w_.number_fault("stop of an engine");
      if (stopped) stop(to);
      if (!stopped && node_of(from) != node_of(to) && w_.number_fault("cut"))
        w_.network().partition({node_of(from)}, {node_of(to)}, false, w_.now_ms());
      for (auto count = 1 + below(3); count > 0; --count) begin_errand(from, to);
      w_.run_for(1'500);
      const auto victim = other_than(to);
      if (cast_ != cast::mixed && (below(3) == 0 || is_clean_) && !(stopped && node_of(victim) == node_of(to)) &&
          w_.number_fault("restart"))
        restart(node_of(victim));
      if (const std::string next = nodes.at(below(4));
          cast_ == cast::durable && below(4) == 0 && w_.number_fault("move"))
        move(victim, next);
      const auto long_ms = 30'000 + below(60'000);
      const bool is_long = below(2) == 0 && w_.number_fault("long_outage");
      may_outlast_plain_engine_ |= is_long && cast_ == cast::mixed;
      w_.run_for(is_long ? long_ms : long_ms / 20);
      w_.heal();
      if (stopped) spawn(to);
      settle();
    }
    check_order();
  }

private:
  template <class T>
  T done(hanse::expected<T> result, const std::string& promise) {
    if (!result) w_.note(to_string(result.error()));
    w_.expect(result.has_value(), promise);
    return *std::move(result);
  }

  std::uint64_t below(std::uint64_t count) { return random_.below(count); }
  std::size_t other_than(std::size_t courier) { return (courier + 1 + below(courier_count - 1)) % courier_count; }
  const std::string& node_of(std::size_t courier) const { return plan_.posts[courier].node; }

  // --- engines and nodes ---

  void spawn(std::size_t i, std::uint64_t advert_version = 0) {
    w_.work_for(node_of(i));
    auto& node = w_[node_of(i)];
    const hanse::engine_options options{.key = w_.key("courier " + std::to_string(i)),
                                        .advert_version = advert_version};
    done(plan_.posts[i].is_durable ? node.spawn_engine<courier_actor, durable_courier>(options, &plan_, i)
                                   : node.spawn_engine<courier_actor, plain_courier>(options, &plan_, i),
         "an engine starts");
  }

  std::uint64_t stop(std::size_t i) {
    w_.work_for(node_of(i));
    return done(w_[node_of(i)].release(plan_.posts[i].id, true), "an engine stops").advert_version;
  }

  void restart(const std::string& node) {
    note_given_up_orders();
    if (is_clean_) w_[node].stop();
    w_.crash(node);
    w_.run_for(below(2'000));
    w_.restart(node);
    for (std::size_t i = 0; i < courier_count; ++i) {
      if (node_of(i) != node) continue;
      if (!plan_.posts[i].is_durable) forgot_at_[i].push_back(plan_.ticks);
      spawn(i);
    }
  }

  /// A plain engine begins each incarnation without a past. Its counts go on, but they order only the messages of one
  /// incarnation.
  std::pair<std::size_t, std::ptrdiff_t> incarnation_of(std::size_t courier, std::uint64_t count) {
    const auto& ends = forgot_at_[courier];
    return {courier, std::ranges::lower_bound(ends, count) - ends.begin()};
  }

  void move(std::size_t i, const std::string& to) {
    const auto id = plan_.posts[i].id;
    const auto version = stop(i);
    auto rows = done(hanse::read_engine_data(w_[node_of(i)], id, {}, SIZE_MAX), "its data is read");
    done(hanse::erase_engine_data(w_[node_of(i)], id), "its data is erased");
    plan_.posts[i].node = to;
    w_.work_for(to);
    done(hanse::write_engine_data(w_[to], id, std::move(rows)), "its data is written");
    spawn(i, version);
  }

  // --- errands ---

  std::uint64_t add_leg(std::size_t from, std::size_t to, std::optional<std::uint64_t> after) {
    const bool is_plain = !plan_.posts[from].is_durable;
    auto by = static_cast<way>(below(static_cast<std::uint64_t>(way::direct) + 1));
    if ((!is_reliable(by) && (node_of(from) != node_of(to) || cast_ == cast::durable)) ||
        (by == way::helper && !is_plain))
      by = way::own_handle;
    if (by != way::own_handle && !w_.number_fault(name_of(by))) by = way::own_handle;
    plan_.legs.push_back({from, to, by});
    if (after) plan_.legs[*after].next.push_back(plan_.legs.size() - 1);
    return plan_.legs.size() - 1;
  }

  /// `from` sends to `to`, and then to others, who pass the errand on until it reaches `to`, too.
  void begin_errand(std::size_t from, std::size_t to) {
    plan_.legs.push_back({from, from, way::order});
    const auto first = plan_.legs.size() - 1;
    add_leg(from, to, first);
    for (auto branches = 1 + below(2); branches > 0; --branches) {
      auto last = first;
      for (auto hops = 1 + below(3); hops > 0; --hops)
        if (const auto next = other_than(plan_.legs[last].to); next != to)
          last = add_leg(plan_.legs[last].to, next, last);
      add_leg(plan_.legs[last].to, to, last);
    }
    w_.work_for(node_of(from));
    // An answer would tell the story, which is plain, of the errand. Then nodes would have a reason to give up its
    // order.
    hanse::compat::anon_send(w_[node_of(from)].remote<courier_actor>(plan_.posts[from].id, {.reliable = true}),
                             carry_atom_v, std::uint64_t{first}, vector_clock(courier_count));
    w_.run_for(below(300));
  }

  // --- checks ---

  std::vector<arrival> log_of(std::size_t i) {
    if (!plan_.posts[i].is_durable) return plan_.posts[i].log;
    w_.work_for(node_of(i));
    const auto legs = w_.ask<std::vector<std::uint64_t>>(
        w_[node_of(i)].remote<courier_actor>(plan_.posts[i].id, {.reliable = true}), report_atom_v);
    w_.expect(static_cast<bool>(legs), "an engine reports");
    std::vector<arrival> log; // each leg with its clock
    for (auto at = legs->begin(); at != legs->end(); at += 1 + courier_count)
      log.push_back({*at, {at + 1, at + 1 + courier_count}});
    return log;
  }

  void settle() {
    w_.run_for(cast_ == cast::plain ? 20'000 : patience_ms);
    if (cast_ != cast::durable) return;
    std::set<std::uint64_t> arrived;
    for (std::size_t i = 0; i < courier_count; ++i)
      for (const auto& a : log_of(i)) w_.expect(arrived.insert(a.leg).second, "a message takes effect once");
    // An order may have been lost in a restart, but no message of an engine.
    for (const auto number : arrived)
      for (const auto next : plan_.legs[number].next) {
        if (!arrived.contains(next)) w_.note(plan_.describe(next) + " is missing");
        w_.expect(arrived.contains(next), "no message waits when its causes have come");
      }
  }

  void note_given_up_orders() {
    for (const auto* name : nodes)
      for (const auto& [why, last] : w_[name].services().given_up_orders()) {
        if (why == hanse::internal::order_loss::plain_engine) {
          w_.expect(cast_ != cast::plain, "only a durable engine repeats a cause");
          has_given_up_ |= may_outlast_plain_engine_;
          continue;
        }
        w_.expect(has_stranger_ || why == hanse::internal::order_loss::crowd,
                  "a node gives up no order without a reason");
        has_given_up_ = true;
      }
  }

  void check_order() {
    note_given_up_orders();
    if (has_given_up_ && !has_stranger_) w_.number_fault("order given up"); // so that the search says how often
    for (std::size_t i = 0; i < courier_count; ++i) {
      std::map<std::pair<std::size_t, std::ptrdiff_t>, std::uint64_t> seen; // the highest count of each incarnation
      for (const auto& [number, clock] : log_of(i)) {
        const auto& leg = plan_.legs[number];
        if (!is_reliable(leg.by)) continue;
        // A helper runs beside its engine, so the later messages of that engine do not follow from its message.
        const bool was_overtaken =
            leg.by != way::helper && clock[leg.from] <= seen[incarnation_of(leg.from, clock[leg.from])];
        if (was_overtaken) w_.note(plan_.describe(number) + " was overtaken");
        w_.expect(!was_overtaken || has_given_up_, "a message comes after its causes, or a node says why not");
        for (std::size_t from = 0; from < courier_count; ++from) {
          auto& highest = seen[incarnation_of(from, clock[from])];
          highest = std::max(highest, clock[from]);
        }
      }
      if (cast_ != cast::durable) continue;
      stop(i);
      const auto rows =
          done(hanse::read_engine_data(w_[node_of(i)], plan_.posts[i].id, {}, SIZE_MAX), "its data is read");
      const auto has_causes = [](const auto& row) { return hanse::as_text(row.key).starts_with("h\xff"); };
      w_.expect(std::ranges::none_of(rows, has_causes), "an engine forgets the causes that are settled");
    }
  }

  hanse::test::world& w_;
  const bool is_clean_;
  hanse::seeded_random random_{w_.random().next_u64()};
  const cast cast_ = is_clean_ ? cast::durable : static_cast<cast>(below(3));
  plan plan_{w_};
  bool has_stranger_ = false, has_given_up_ = false;
  std::map<std::size_t, std::vector<std::uint64_t>> forgot_at_; ///< by plain engine: the counts at its restarts
  bool may_outlast_plain_engine_ = false; ///< a plain engine keeps a cause only for the cause's first try
};

} // namespace
} // namespace order

generated::generator generated::make_generator(const flag_set& flags) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::order_types>();
  return {.run = [is_clean = flags.contains("--clean")](hanse::test::world& w) { order::story{w, is_clean}.tell(); },
          .known_flags = {"--clean"}};
}
