// Swarm testing of workflows that are given up, of turns that fail, and of keys that move. Each seed draws some
// of the features below. In the end the books of all engines must agree, and no lock, question or message is left.
#include "generated/generator.hpp"
#include "generated/workflows/halls.hpp"

#include <hanse/actors/given_up.hpp>
#include <hanse/actors/operation.hpp>
#include <hanse/lab/world/disk.hpp>
#include <hanse/transport/router/router.hpp>

#include <caf/event_based_actor.hpp>

namespace box_office {
namespace {

using hanse::errc;
using hanse::time_ms;

constexpr int steps_per_seed = 12;
constexpr time_ms recovery_ms = 70'000; ///< after a fault, links and retries are back to normal by then
constexpr time_ms settling_ms = 600'000;
constexpr std::uint32_t answerable_timeout_ms = 4000; ///< a quarter of it is enough for a recall and its answer
const std::array<std::string, 2> seats{"1", "2"};

using ledger = std::map<std::string, std::int64_t>;

struct order {
  plan what;
  time_ms at_ms = 0;
  bool stores = false;
};

class theatre {
public:
  explicit theatre(hanse::test::world& world) : w(world), random(w.random().next_u64()) {
    is_tiny = random.below(2) == 0 && w.number_fault("tiny_limits");
    if (is_tiny) w.use_tiny_limits(3);
    w.start("client");
    halls_.emplace(w, &world_);
    w.start("desk", [this](hanse::node& n) {
      doubts_ghosts_ = !ghosts_.empty();
      w.expect(n.spawn_engine<desk_actor, desk>({.key = w.key("desk engine")}).has_value(), "the desk starts");
    });
    w.run_for(5000);
    w.expect(!!w.ask<void>(handle<hall_actor>("hall"), sweep_atom_v, seats[0]), "the hall begins to sweep");
  }
  theatre(const theatre&) = delete;
  theatre& operator=(const theatre&) = delete;
  ~theatre() {
    for (const auto& hall : halls_->running()) w.crash(hall.node); // they point to `world_`
  }

  // --- features ---

  void visit() {
    auto p = any_plan();
    p.timeout_ms = std::array<std::uint32_t, 4>{0, 0, below(500), answerable_timeout_ms + below(2000)}.at(below(4));
    p.stay_ms = below(below(3) == 0 ? 12'000 : 300);
    p.takes_any = below(6) == 0;
    send(p);
  }

  void end_wait() {
    repair();
    const auto waiting = done(hanse::waiting_conversations(w["desk"], id("desk")));
    if (waiting.empty()) return;
    const auto& chosen = waiting.at(random.below(waiting.size()));
    if (chosen.handler == "stand") return; // an operator may withdraw a note
    hurried_.insert(std::stoull(chosen.key));
    const auto ended = hanse::end_conversation(w["desk"], id("desk"), chosen.number);
    w.expect(ended || ended.code() == errc::not_found, "an operator ends a wait");
  }

  void crash() {
    w.crash(below(2) == 0 ? any_hall_node() : "desk");
    is_impaired_ = true;
  }

  void partition() {
    w.cut_off(any_hall_node());
    is_impaired_ = true;
  }

  void move() {
    halls_->move();
    is_impaired_ = true;
  }

  /// The keys get other halls. Sometimes the operator is slow to tell them all.
  void spread() {
    halls_->begin_change(next_list());
    const bool is_slow = below(3) == 0;
    halls_->tell(is_slow ? below(3) : SIZE_MAX);
    is_impaired_ |= is_slow;
    for (int i = 0; i < 1000 && !is_slow && !halls_->has_begun(); ++i) w.run_for(10);
    watch();
  }

  /// Objects without a state send to the desk, which is away, before and after their keys get other halls.
  void ushers() {
    const auto next = next_list();
    w.crash("desk");
    std::vector<std::string> keys;
    while (keys.size() < 4) keys.push_back("usher " + std::to_string(next_number_++));
    const auto fails_to_send = [this](const std::string& key) {
      return !w.ask<void>(handle<hall_actor>(entry_for(key)), usher_atom_v, key, id("desk"), next_number_++);
    };
    std::erase_if(keys, fails_to_send);
    if (below(2) == 0) w.crash(any_hall_node());
    halls_->begin_change(next);
    halls_->tell();
    w.run_for(5000);
    std::erase_if(keys, fails_to_send);
    w.crash(any_hall_node());
    w.restart("desk");
    w.run_for(10'000);
    is_impaired_ = true;
  }

  /// Callers that are not durable get promises, which timers keep. Each answer is the number of its watch.
  void watch() {
    for (auto count = 1 + below(12); count > 0; --count) {
      const auto key = "balcony " + std::to_string(below(6));
      watches_.emplace_back(key, w.call<std::uint64_t>(handle<hall_actor>(entry_for(key)), watch_atom_v, key,
                                                       below(below(2) == 0 ? 10 : 5000)));
      w.run_for(below(below(2) == 0 ? 10 : 200));
    }
  }

  void patrol() {
    const auto key = "corridor " + std::to_string(below(3));
    calls_.push_back(w.call<void>(handle<hall_actor>(entry_for(key)), patrol_atom_v, key));
  }

  void outage() { world_.broken_seats.insert(any_seat()); }

  /// A seat has a state that the hall cannot read, as after an upgrade that went wrong.
  void misfit() {
    const auto& key = any_seat();
    repair();
    if (halls_->has_annex) return; // the operator would have to find the seat
    w.cut_off("hall");             // so that no turn changes the state in between
    w.run_for(1000);
    const auto state = done(hanse::read_object_state(w["hall"], id("hall"), key));
    if (!state.empty()) {
      done(hanse::write_object_states(w["hall"], id("hall"), {{key, {std::byte{7}}}}));
      misfit_ = {key, state};
    }
    w.heal();
    is_impaired_ = true;
  }

  void notes() {
    for (auto count = 1 + below(below(3) == 0 ? 20 : 4); count > 0; --count) {
      const auto p = any_note();
      calls_.push_back(w.call<void>(handle<desk_actor>("desk"), note_atom_v, p));
      w.run_for(below(300));
    }
  }

  /// A note goes as a question, and the desk goes on with another answer. It must arrive all the same.
  void quorum_note() {
    if (is_tiny) return; // it could be refused, and nobody would hear of that
    const auto p = any_note();
    quorum_notes_.insert(p.number);
    calls_.push_back(w.call<void>(handle<desk_actor>("desk"), note_atom_v, std::to_string(p.number), p));
    w.run_for(below(300));
  }

  void overfill() {
    auto p = any_plan();
    p.seat = "cloakroom " + std::to_string(p.number);
    p.luggage_bytes = 900'000;
    is_overfilled_ = true;
    for (int i = 0; i < 2; ++i, p.number = next_number_++, p.seat += '+') {
      p.hall = entry_for(p.seat);
      orders_.push_back({p, w.now_ms(), true});
      calls_.push_back(w.call<void>(handle<desk_actor>("desk"), store_atom_v, std::to_string(p.number), p));
    }
  }

  /// Large questions go to engines that do not exist, until they find no room. A healthy hall must be reached
  /// afterwards.
  void ghosts() {
    if (!is_tiny) return; // it would take 128 MiB
    for (std::uint32_t i = 0; i < 40; ++i) {
      auto p = any_plan();
      p.hall = w.key("ghost " + std::to_string(i / 4)).identity();
      p.is_for_ghost = true;
      ghosts_.insert(p.hall);
      p.timeout_ms = 1000;
      p.luggage_bytes = 200'000 >> (i / 8);
      send(p);
      w.run_for(100);
    }
  }

  /// No visit begins between the backup and its restore, because the desk would forget that it holds a seat.
  void restore() {
    repair();
    send(any_plan());
    if (!w.run_until([this] { return has_all_answers(); }, recovery_ms)) return;
    const auto backup = w.back_up("desk");
    w.run_for(below(15'000));
    w.restore(backup);
    w.restart("desk");
    restored_ms_.push_back(w.now_ms());
  }

  /// A caller with a deadline looks at a seat that is held for longer.
  void glance() {
    auto p = any_plan();
    p.stay_ms = 15'000;
    send(p);
    w.run_for(1000);
    const auto number = glance_at(p.seat);
    w.run_for(8000); // its deadline, and as much as clocks may differ unnoticed
    if (!world_.glances.contains(number)) left_.insert(number);
  }

  /// Callers that have left must not keep the places of those that come.
  void impatience() {
    if (!is_tiny) return;
    settle();
    send({next_number_++, entry_for("box"), "box", 0, 40'000});
    w.run_for(2000);
    for (int i = 0; i < 40; ++i) {
      glance_at("box");
      w.run_for(20);
    }
    w.run_for(8000);
    const auto last = glance_at("box", std::chrono::seconds{60});
    settle(); // takes no time if the desk had no room for the visit
    w.expect(w.run_until([&] { return world_.glances.contains(last); }, 1000),
             "an expired request gives its place to a new one");
  }

  /// Many wait for one seat, while nothing else happens.
  void rush() {
    if (is_tiny) return;
    settle();
    constexpr std::uint64_t visitors = 40;
    const auto before = world_.lock_runs;
    for (std::uint64_t i = 0; i < visitors; ++i) send({next_number_++, entry_for("box"), "box"});
    settle();
    w.expect(world_.lock_runs - before <= 3 * visitors, "a hot key costs in proportion to its messages");
  }

  // --- the course of a run ---

  void repair() {
    w.heal();
    for (const auto& hall : halls_->running()) w.restart(hall.node);
    w.restart("desk");
    halls_->tell();
    world_.broken_seats.clear();
    if (const auto mended = std::exchange(misfit_, std::nullopt))
      done(hanse::write_object_states(w["hall"], id("hall"), {*mended}));
    if (std::exchange(is_impaired_, false)) repaired_ms_ = w.now_ms();
  }

  void check_promises() {
    settle();
    // Notes and questions to ghosts outlast their conversations, and can fill a tiny outbox until their next try.
    if (is_tiny) w.run_for(recovery_ms);
    if (doubts_ghosts_) drop_ghosts();
    auto p = any_plan();
    p.luggage_bytes = 20'000;
    send(p);
    const auto sweeps = world_.sweeps;
    world_.is_closing = true;
    w.run_for(recovery_ms);
    settle();
    ledger at_hall, at_desk;
    for (const auto& hall : halls_->running()) add_ledger(at_hall, hall.node, hall.id);
    add_ledger(at_desk, "desk", id("desk"));
    const auto last = at_desk.find(hanse::numbered_key("outcome/", p.number));
    w.expect(last != at_desk.end() && last->second == 0, "a visit to a healthy hall gets its seat");
    w.expect(world_.sweeps > sweeps, "a periodic timer outlasts an outage");
    for (const auto& o : orders_) check_order(o, at_hall, at_desk);
    check_notes(at_hall, at_desk);
    for (const auto number : left_) w.expect(!world_.glances.contains(number), "no request runs after its deadline");
    for (const auto& key : seats) {
      const auto found = object_with(key);
      w.expect(!found || found->postponed.empty(), "no message is left at a seat");
      w.expect(!found || found->state.empty() || holder_in(found->state) == 0, "no seat stays locked");
    }
    w.expect(done(hanse::given_up_messages(w["desk"], id("desk"))).empty(), "the desk gives nothing up");
    check_watches();
    for (const auto& hall : halls_->running()) check_keys(hall);
  }

  hanse::test::world& w;
  hanse::seeded_random random;
  bool is_tiny = false;

private:
  template <class T>
  T done(hanse::expected<T> result) {
    return box_office::done(w, std::move(result));
  }

  std::uint32_t below(std::uint32_t end) { return static_cast<std::uint32_t>(random.below(end)); }
  hanse::identity id(const std::string& engine) { return w.key(engine + " engine").identity(); }
  const std::string& any_seat() { return seats.at(random.below(seats.size())); }
  std::string any_hall_node() { return halls_->has_annex && below(2) == 0 ? "annex" : "hall"; }
  hanse::identity entry_for(const std::string& key) { return halls_->entry_for(key, below(2) == 0); }

  plan any_plan() {
    const auto& key = any_seat();
    return {next_number_++, entry_for(key), key};
  }

  /// Only the messages to one engine have an order.
  plan any_note() { return {next_number_++, id("hall"), any_seat()}; }

  template <class Interface>
  Interface handle(const hanse::identity& engine) {
    w.work_for("client");
    return w["client"].remote<Interface>(engine, {.reliable = true});
  }

  template <class Interface>
  Interface handle(const char* engine) {
    return handle<Interface>(id(engine));
  }

  hanse::expected<hanse::stored_object> object_with(const std::string& key) {
    const auto& owner = halls_->owner_of(key);
    return hanse::read_object(w[owner.node], owner.id, key);
  }

  void send(const plan& p) {
    orders_.push_back({p, w.now_ms()});
    calls_.push_back(w.call<void>(handle<desk_actor>("desk"), visit_atom_v, std::to_string(p.number), p));
  }

  std::uint64_t glance_at(const std::string& key, std::chrono::seconds patience = std::chrono::seconds{1}) {
    const auto number = next_number_++;
    w.actors().spawn([to = handle<hall_actor>(entry_for(key)), key, number, patience](caf::event_based_actor* self) {
      hanse::request_within(self, to, patience, glance_atom_v, key, number).then([] {}, [](const caf::error&) {});
    });
    return number;
  }

  bool has_all_answers() const {
    return std::ranges::all_of(calls_, [](const auto& answer) { return answer->has_value(); });
  }

  void settle() {
    repair();
    const auto is_quiet = [this] {
      if (halls_->has_annex) clear_cloakrooms();
      if (doubts_ghosts_ && ghosts_fill_outbox()) drop_ghosts();
      return has_all_answers() && done(hanse::object_keys(w["desk"], id("desk"))).empty() && halls_->is_finished();
    };
    for (const auto end_ms = w.now_ms() + settling_ms; w.now_ms() < end_ms && !is_quiet();) w.run_for(2000);
    w.expect(is_quiet(), "every visit and every move of keys comes to an end");
  }

  /// After a start, the desk cannot know whether its stored questions have arrived. Their recalls wait for a week, or
  /// for an operator.
  void drop_ghosts() {
    for (const auto& held : done(hanse::operate::holdings_of(w["desk"])))
      if (held.what == "unsent_bytes" && ghosts_.contains(held.holder))
        done(hanse::operate::drop_holdings(w["desk"], held.holder));
  }

  /// A new receiver may take the last free place of the outbox, so a few ghosts can fill a tiny one.
  bool ghosts_fill_outbox() {
    std::uint64_t places = 0;
    for (const auto& held : done(hanse::operate::holdings_of(w["desk"]))) {
      if (held.what != "unsent_messages" || !ghosts_.contains(held.holder)) continue;
      places += held.amount;
      if (places >= held.size) return true;
    }
    return false;
  }

  /// Those of three halls may not fit into one.
  void clear_cloakrooms() {
    for (const auto& [node, hall] : halls_->running())
      for (const auto& key : done(hanse::object_keys(w[node], hall, "cloakroom")))
        if (const auto state = done(hanse::read_object_state(w[node], hall, key)); !state.empty()) {
          const auto erased = hanse::erase_object(w[node], hall, key);
          w.expect(erased || erased.code() == errc::not_found, "an operator erases an object");
        }
  }

  void add_ledger(ledger& entries, const std::string& node, const hanse::identity& engine) {
    for (const auto& [key, value] : done(hanse::stored_values(w[node], engine, "", "", 10'000)))
      entries[key] += hanse::msgpack_reader{value}.integer();
  }

  static std::uint64_t holder_in(const hanse::bytes& state) {
    hanse::msgpack_reader in{state};
    in.array(5);
    return in.unsigned_integer();
  }

  static std::int64_t count(const ledger& entries, const char* column, std::uint64_t number) {
    const auto found = entries.find(hanse::numbered_key(column, number));
    return found == entries.end() ? 0 : found->second;
  }

  /// Whether the hall had no time to say what had become of the question, or was not asked.
  bool may_be_silent(const order& o) const {
    const auto& p = o.what;
    if (p.is_for_ghost || p.takes_any || hurried_.contains(p.number)) return true;
    if (p.timeout_ms == 0) return false;
    const auto is_later = [&o](time_ms at_ms) { return at_ms + recovery_ms >= o.at_ms; };
    return is_tiny || p.timeout_ms < answerable_timeout_ms || (repaired_ms_ != 0 && is_later(repaired_ms_)) ||
           std::ranges::any_of(restored_ms_, is_later);
  }

  void check_order(const order& o, const ledger& at_hall, const ledger& at_desk) {
    const auto number = o.what.number;
    const auto locked = count(at_hall, "locked/", number);
    const auto outcome = static_cast<errc>(count(at_desk, "outcome/", number));
    const auto holds = [&](bool is_true, const char* what) {
      if (!is_true)
        w.note("the visit " + std::to_string(number) + " has ended with " + std::string{to_string(outcome)});
      w.expect(is_true, what);
    };
    holds(locked <= count(at_desk, "begun/", number), "a question is handled at most once");
    if (count(at_desk, "begun/", number) == 0) return;
    holds(at_desk.contains(hanse::numbered_key("outcome/", number)), "each conversation goes on");
    if (o.stores) return;
    holds(outcome != errc::none || locked == 1, "a question with an answer was handled");
    holds(outcome == errc::none || outcome == errc::in_doubt || locked == 0, "a withdrawn question has no effect");
    holds(outcome != errc::in_doubt || may_be_silent(o), "only a silent engine leaves a question in doubt");
  }

  std::vector<hanse::identity> next_list() {
    repair();
    if (!watches_.empty()) w.run_for(500); // a call that is still on its way may follow a list that is about to end
    auto next = halls_->draw_list(random);
    if (halls_->drops_hall(next) || !halls_->is_finished()) settle();
    return next;
  }

  void check_notes(const ledger& at_hall, const ledger& at_desk) {
    w.expect(!at_desk.contains("ushered late"), "what an object sends keeps its order when its key moves");
    for (std::uint64_t number = 1; number < next_number_; ++number) {
      w.expect(count(at_hall, "noted late/", number) == 0, "the messages of a key keep their order");
      const auto noted = count(at_hall, "noted/", number), sent = count(at_desk, "sent/", number);
      const bool may_be_refused = is_overfilled_ && quorum_notes_.contains(number); // a full hall rejects questions
      w.expect(noted == sent || (may_be_refused && noted == 0), "a message outlasts an outage");
    }
  }

  void check_watches() {
    std::set<std::pair<std::string, std::uint64_t>> answers;
    for (const auto& [key, answer] : watches_) {
      w.expect(answer->has_value(), "every watch gets an outcome");
      const auto& outcome = **answer;
      if (!outcome) w.note("a watch of " + key + " has ended with " + to_string(outcome.error()));
      w.expect(outcome || is_tiny || is_overfilled_ || repaired_ms_ != 0, "calls go on while keys move");
      w.expect(!outcome || answers.emplace(key, *outcome).second, "no key begins again, or has two objects");
    }
  }

  void check_keys(const halls::place& hall) {
    for (const auto& key : done(hanse::object_keys(w[hall.node], hall.id))) {
      w.expect(halls_->owner_of(key).id == hall.id, "each object is at the engine of its key");
      w.expect(done(object_with(key)).promised.empty(), "no promise is left");
    }
    w.expect(done(hanse::progress_of_spread(w[hall.node], hall.id)).open_questions == 0, "no question is left");
    w.expect(done(hanse::given_up_messages(w[hall.node], hall.id)).empty(), "no hall gives anything up");
  }

  outside world_;
  std::optional<halls> halls_;
  std::vector<std::pair<std::string, hanse::test::reply<std::uint64_t>>> watches_;
  std::optional<hanse::object_state> misfit_; ///< what a seat had before
  std::vector<order> orders_;
  std::vector<hanse::test::reply<void>> calls_;
  std::set<std::uint64_t> hurried_; ///< visits whose wait an operator has ended
  std::set<std::uint64_t> left_;    ///< glances whose caller has given up
  std::set<std::uint64_t> quorum_notes_;
  std::set<hanse::identity> ghosts_;
  std::vector<time_ms> restored_ms_;
  std::uint64_t next_number_ = 1;
  time_ms repaired_ms_ = 0;
  bool is_impaired_ = false, is_overfilled_ = false, doubts_ghosts_ = false;
};

struct feature {
  const char* name;
  std::uint32_t permille; ///< of the seeds have it
  void (theatre::*perform)();
};

constexpr std::array<feature, 19> features{{
    {"visit", 1000, &theatre::visit},      {"end_wait", 400, &theatre::end_wait},
    {"crash", 400, &theatre::crash},       {"partition", 300, &theatre::partition},
    {"move", 250, &theatre::move},         {"spread", 500, &theatre::spread},
    {"ushers", 150, &theatre::ushers},     {"watch", 300, &theatre::watch},
    {"patrol", 200, &theatre::patrol},     {"outage", 400, &theatre::outage},
    {"misfit", 200, &theatre::misfit},     {"impatience", 100, &theatre::impatience},
    {"notes", 400, &theatre::notes},       {"quorum_note", 300, &theatre::quorum_note},
    {"overfill", 150, &theatre::overfill}, {"ghosts", 150, &theatre::ghosts},
    {"restore", 300, &theatre::restore},   {"glance", 200, &theatre::glance},
    {"rush", 80, &theatre::rush},
}};

void conversations_end_at_both_ends(hanse::test::world& w) {
  theatre t{w};
  hanse::seeded_random plan{t.random.next_u64()};
  std::vector<feature> chosen;
  std::ranges::copy_if(features, std::back_inserter(chosen), [&](auto& f) { return plan.below(1000) < f.permille; });
  for (int i = 0; i < steps_per_seed; ++i) {
    t.random = hanse::seeded_random{plan.next_u64()}; // so that leaving out one step does not change the others
    const auto& f = chosen.at(t.random.below(chosen.size()));
    for (auto count = t.random.below(3); count > 0; --count) t.visit();
    w.run_for(t.random.below(t.random.below(2) == 0 ? 150 : 3000));
    if (w.number_fault(std::string{f.name} + " in step " + std::to_string(i))) (t.*f.perform)();
    if (plan.below(3) == 0) t.repair();
  }
  t.check_promises();
}

} // namespace
} // namespace box_office

generated::generator generated::make_generator(const flag_set&) {
  const hanse::system_config<caf::id_block::box_office_types> registers_the_types;
  return {.run = box_office::conversations_end_at_both_ends};
}
