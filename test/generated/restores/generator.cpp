// Generates backups and restores of a bank: of its node or its engine, once or twice from one backup, on the same or
// another machine, with or without the old machine coming back, and with clocks that were ahead. Meanwhile a shop asks
// for debits and withdraws some, accounts pay on timers, and their keys are spread to a branch. `check_promises` has
// the checks.
#include "generated/generator.hpp"
#include "generated/restores/engines.hpp"

#include <hanse/actors/object_data.hpp>
#include <hanse/lab/world/disk.hpp>

#include <algorithm>
#include <array>
#include <deque>

namespace restores {
namespace {

using hanse::identity;
using hanse::test::node_backup;
using numbers = std::set<std::uint64_t>;

constexpr time_ms patience_ms = 300'000; ///< longer than the longest backoff
constexpr time_ms hour_ms = 3'600'000;
constexpr std::array<const char*, 4> keys{"ann", "bob", "cat", "don"};
constexpr std::array<const char*, 3> machines{"bank", "spare", "reserve"};
const hanse::remote_options reliably{.reliable = true};

/// Returns the numbers of the labels of one kind in the rows of engines.
numbers labels_in(const hanse::test::disk_tables& tables, const std::string& kind) {
  const auto opening = '<' + kind + ' ';
  numbers found;
  if (!tables.contains("state")) return found;
  for (const auto& [key, value] : tables.at("state")) {
    const auto text = hanse::as_text(value);
    for (auto at = text.find(opening); at != std::string_view::npos; at = text.find(opening, at + 1))
      found.insert(std::stoull(std::string{text.substr(at + opening.size(), 20)}));
  }
  return found;
}

class story {
public:
  explicit story(hanse::test::world& world) : w_(world) {
    for (const auto* name : {"shop", "branch", "bank"}) w_.start(name);
    const auto domain = done(w_["shop"].create_domain("lab"), "the shop makes a domain");
    for (const auto* name : {"branch", "bank"}) done(w_[name].join(domain.ticket()), "a node joins");
    done(domain.await_members(3), "the shop sees all members");
    done(domain.topic<news_actor>(topic_name).keep(), "the shop keeps the topic");
    w_.work_for("shop");
    done(w_["shop"].spawn_engine<shop_actor, shop>({.key = w_.key("shop")}, &model_), "the shop starts");
    done(w_["shop"].spawn_engine<auditor_actor, auditor>({.key = w_.key("auditor")}, &model_, domain),
         "the auditor starts");
    start(branch_);
    start(*bank_);
    w_.run_for(2'000);
    send(bank_id_, pay_atom_v, std::string{keys.front()}); // so that each backup has data of the engine
    w_.run_for(1'000);
  }

  ~story() {
    for (const auto& name : w_.node_names()) w_.crash(name); // their engines point to the story
  }
  story(const story&) = delete;
  story& operator=(const story&) = delete;

  void tell() {
    for (auto rounds = 1 + below(2); rounds > 0; --rounds) {
      if (draws(4, "clock_ahead before the backup")) set_clock_ahead();
      work();
      if (draws(2, "right_clock before the backup")) set_clock(*bank_, 0);
      const auto backup = w_.back_up(bank_->machine);
      if (draws(3, "clock_ahead after the backup")) set_clock_ahead();
      work();
      if (draws(3, "engine_restore"))
        restore_engine(backup);
      else
        restore_node(backup);
      awaits_spread_ = true;
      settle();
      check_promises();
      if (draws(2, "repeated_spread")) repeat_spread();
    }
    settle();
    check_promises();
  }

private:
  template <class T>
  T done(hanse::expected<T> result, const std::string& promise) {
    if (!result) w_.note(to_string(result.error()));
    w_.expect(result.has_value(), promise);
    return *std::move(result);
  }

  // The story draws the same numbers whichever faults the search leaves out, as far as it takes the same turns.
  std::uint64_t below(std::uint64_t count) { return random_.below(count); }
  bool draws(std::uint64_t one_in, const std::string& fault) { return below(one_in) == 0 && w_.number_fault(fault); }

  // --- machines ---

  /// The engine of a fenced machine may refuse to start.
  void start(place& at) {
    w_.restart(at.machine);
    at.domain = done(w_[at.machine].domain("lab"), "a node is in the domain");
    spawn(at);
  }

  void spawn(place& at) {
    w_.work_for(at.machine);
    const hanse::engine_options options{.key = w_.key(&at == &branch_ ? "branch" : "bank")};
    const auto spawned = w_[at.machine].spawn_engine<bank_actor, bank>(options, &model_, &at);
    w_.expect(spawned || spawned.code() == hanse::errc::stale, "an engine starts, or is stale");
  }

  void crash(place& at) {
    w_.crash(at.machine);
    at.domain.reset();
  }

  void set_clock(place& at, std::int64_t ahead_ms) {
    if (std::exchange(clocks_[at.machine], ahead_ms) == ahead_ms) return;
    w_.note(at.machine + " gets a clock that is " + std::to_string(ahead_ms) + " ms ahead");
    w_.set_clock(at.machine, ahead_ms);
    if (!at.domain) return;
    crash(at);
    start(at);
  }

  /// If a clock was ahead by nearly as much as peers accept, they refuse the node's messages for a while.
  void set_clock_ahead() {
    const bool is_at_limit = below(4) == 0;
    set_clock(*bank_, is_at_limit ? std::int64_t{hanse::clock_skew_max_ms} : 90'000);
  }

  bool runs(const place& at) const { return at.domain && w_.engines_of(at.machine).contains(bank_id_); }

  // --- users ---

  /// Some callers still use the list of engines from before the spread.
  identity entry_for(const std::string& key, bool is_stale) const { return is_stale ? bank_id_ : owner_of(key); }
  identity owner_of(const std::string& key) const { return is_spread_ ? hanse::engine_for(key, change_.to) : bank_id_; }

  template <class... Ts>
  void send(const identity& engine, Ts... message) {
    w_.work_for("shop");
    w_.call<void>(w_["shop"].remote<bank_actor>(engine, reliably), message...);
  }

  void charge(const identity& engine, const std::string& key, time_ms timeout_ms) {
    w_.note("the shop asks " + key + " for " + label("debit", ++debits_));
    w_.work_for("shop");
    w_.call<void>(w_["shop"].remote<shop_actor>(shop_id_, reliably), charge_atom_v, std::to_string(debits_), engine,
                  key, debits_, timeout_ms);
  }

  void withdraw(std::uint64_t pick) {
    const auto waiting = done(hanse::waiting_conversations(w_["shop"], shop_id_), "the shop lists its questions");
    if (waiting.empty()) return;
    const auto& chosen = waiting.at(pick % waiting.size());
    w_.note("the shop withdraws " + label("debit", std::stoull(chosen.key)));
    static_cast<void>(hanse::end_conversation(w_["shop"], shop_id_, chosen.number)); // it may just have ended
  }

  void work() {
    for (auto count = 2 + below(8); count > 0; --count) {
      const std::string key = keys.at(below(keys.size()));
      const auto engine = entry_for(key, below(2) == 0);
      const auto kind = below(12);
      const auto delay_ms = 500 + below(15'000);
      const auto pause_ms = below(below(3) == 0 ? 1'500 : 150);
      if (kind < 2 && w_.number_fault("payment of " + key)) send(engine, pay_atom_v, key);
      if (kind == 2 && w_.number_fault("timer of " + key)) send(engine, pay_later_atom_v, key, delay_ms);
      if (kind == 3 && w_.number_fault("allowance of " + key)) send(engine, allow_atom_v, key, debits_);
      if (kind >= 4 && kind < 8 && w_.number_fault("debit of " + key))
        charge(engine, key, kind == 4 ? delay_ms : hour_ms);
      if (kind >= 8 && kind < 11 && w_.number_fault("withdrawal")) withdraw(delay_ms);
      if (kind == 11 && !is_spread_ && !has_rivals_ && w_.number_fault("spread")) spread();
      w_.run_for(pause_ms);
    }
  }

  // --- the operator ---

  void spread() {
    w_.note("the keys are spread");
    done(hanse::spread_keys(w_["branch"], branch_id_, change_), "the branch takes a change");
    done(hanse::spread_keys(w_[bank_->machine], bank_id_, change_), "the bank takes a change");
    is_spread_ = true;
  }

  /// Does what docs/reference/backups.md says to do after the restore of a backup from before a spread.
  void repeat_spread() {
    if (!is_spread_) return;
    spread();
    const auto deadline_ms = w_.now_ms() + patience_ms;
    auto& node = w_[bank_->machine];
    while (!done(hanse::progress_of_spread(node, bank_id_), "the bank reports its spread").is_finished) {
      w_.expect(w_.now_ms() < deadline_ms, "a repeated spread finishes");
      w_.run_for(2'000);
      for (const auto& key : done(hanse::object_keys(w_["branch"], branch_id_), "the branch lists its objects"))
        if (hanse::erase_object(node, bank_id_, key)) w_.note("the bank's copy of " + key + " is erased");
    }
    awaits_spread_ = false;
  }

  void excuse_repeated_events(const node_backup& backup) {
    for (const auto number : labels_in(backup.tables, "event")) model_.acts.at(number).may_repeat_event = true;
  }

  void restore_engine(const node_backup& backup) {
    excuse_repeated_events(backup);
    set_clock(*bank_, 0);
    for (auto times = draws(3, "second_restore") ? 2 : 1; times > 0; --times) {
      done(w_.restore_engine(backup, bank_id_, bank_->machine), "an engine is restored");
      spawn(*bank_);
      work();
    }
  }

  void restore_node(const node_backup& backup) {
    excuse_repeated_events(backup);
    has_rivals_ = true;
    auto& old = *bank_;
    old.is_replaced = true;
    auto& first = restore_beside(old, backup);
    if (draws(2, "second_restore")) {
      const auto& second = restore_beside(first, backup);
      first.is_replaced = !first.domain && second.heard_ms != never;
    }
    for (auto* at : {&old, &first})
      if (!at->domain && on_machine_.at(at->machine) == at && draws(2, "comeback of " + at->machine)) {
        start(*at);
        work();
      }
  }

  /// Restores on the machine of `rival` or on a free one. In the second case, the rival may still run.
  place& restore_beside(place& rival, const node_backup& backup) {
    const auto is_free = [this](const char* name) { return !on_machine_.contains(name); };
    const bool is_elsewhere = below(3) != 0 && w_.number_fault("other_machine");
    const bool rival_runs = below(3) == 0 && is_elsewhere && w_.number_fault("running_rival");
    auto& next = places_.emplace_back(place{is_elsewhere ? *std::ranges::find_if(machines, is_free) : rival.machine});
    if (!rival_runs) crash(rival);
    w_.run_for(below(below(2) == 0 ? 30'000 : 500));
    w_.restore(backup, next.machine);
    on_machine_[next.machine] = &next;
    set_clock(next, draws(8, "clock_ahead at the restore") ? 60'000 : 0);
    const bool is_cut_off = draws(6, "cut_off at the restore");
    if (is_cut_off) w_.cut_off("branch");
    start(next);
    work();
    w_.run_for(below(4'000));
    if (is_cut_off) w_.heal();
    return next;
  }

  // --- checks ---

  void await(const std::string& promise, const std::function<bool()>& holds) {
    const auto deadline_ms = w_.now_ms() + patience_ms;
    for (; !holds(); w_.run_for(1'000)) w_.expect(w_.now_ms() < deadline_ms, promise);
  }

  /// Waits until one incarnation is left, and switches the other machines off.
  void choose_incarnation() {
    const auto is_running = [this](const place& at) { return runs(at); };
    await("of two incarnations at most one goes on", [&] { return std::ranges::count_if(places_, is_running) <= 1; });
    w_.run_for(3'000);
    const auto left = std::ranges::find_if(places_, is_running);
    w_.expect(left != places_.end(), "one incarnation goes on");
    w_.expect(!left->is_replaced, "a replaced incarnation does not go on");
    bank_ = &*left;
    for (auto& at : places_)
      if (&at != bank_ && at.domain) crash(at);
    on_machine_ = {{bank_->machine, bank_}};
    has_rivals_ = false;
  }

  /// Returns the acts that the engines which go on have committed.
  numbers lasting_acts() {
    auto all = labels_in(w_.disk_of(bank_->machine).tables, "act");
    all.merge(labels_in(w_.disk_of("branch").tables, "act"));
    return all;
  }

  /// Lets each account pay, and book all that it has postponed. A request is repeated, because it may fail as in doubt.
  void settle() {
    choose_incarnation();
    std::set<std::string> idle{keys.begin(), keys.end()};
    auto seen = model_.acts.size();
    await("each account pays on request", [&] {
      for (const auto& key : idle)
        for (const auto& engine : std::set{bank_id_, owner_of(key)}) {
          send(engine, allow_atom_v, key, debits_);
          send(engine, pay_atom_v, key);
        }
      w_.run_for(5'000);
      for (; seen < model_.acts.size(); ++seen) idle.erase(model_.acts[seen].key);
      std::erase_if(idle, [this](const std::string& key) { return awaits_spread_ && owner_of(key) != bank_id_; });
      return idle.empty();
    });
  }

  void expect_of(std::uint64_t number, bool holds, const std::string& promise) {
    if (!holds) w_.note(label("act", number) + " breaks the promise");
    w_.expect(holds, promise);
  }

  void check_promises() {
    const auto& acts = model_.acts;
    const auto lasting = lasting_acts();
    for (const auto number : lasting) {
      const auto outcome = model_.outcomes.find(acts[number].debit);
      expect_of(number, outcome == model_.outcomes.end() || outcome->second != hanse::errc::cancelled,
                "a debit that was reported as cancelled is never booked");
    }
    std::set<std::string> at_branch;
    for (std::uint64_t number = 0; number < acts.size(); ++number) {
      const auto& a = acts[number];
      if (a.at == &branch_) at_branch.insert(a.key);
      if (a.at == &branch_ || (a.messages == 0 && !lasting.contains(number))) continue;
      expect_of(number, !at_branch.contains(a.key), "an object never acts at two engines");
      const auto has_followed = [&a](const place& other) {
        return a.at->heard_ms < other.heard_ms && other.heard_ms < a.at_ms;
      };
      expect_of(number, a.messages == 0 || std::ranges::none_of(places_, has_followed),
                "a peer does not go back to an incarnation that it has left");
    }
    const auto has_arrived = [&](std::uint64_t number) { return acts[number].messages > 0 && acts[number].events > 0; };
    w_.run_until([&] { return std::ranges::all_of(lasting, has_arrived); }, patience_ms);
    for (const auto number : lasting) expect_of(number, acts[number].messages > 0, "a reliable message arrives");
    for (const auto number : lasting) expect_of(number, acts[number].events > 0, "an event of a kept topic arrives");
    for (std::uint64_t number = 0; number < acts.size(); ++number) {
      expect_of(number, acts[number].messages <= 1, "a reliable message arrives only once");
      expect_of(number, acts[number].events <= 1 || acts[number].may_repeat_event, "an event arrives only once");
    }
  }

  hanse::test::world& w_;
  hanse::seeded_random random_{w_.random().next_u64()};
  const identity bank_id_ = w_.key("bank").identity(), branch_id_ = w_.key("branch").identity();
  const identity shop_id_ = w_.key("shop").identity();
  const hanse::key_change change_{{bank_id_}, {bank_id_, branch_id_}};
  model model_{w_, w_.key("auditor").identity()};
  place branch_{"branch"};
  std::deque<place> places_{place{"bank"}}; ///< the incarnations of the bank
  place* bank_ = &places_.front();          ///< the last one that has gone on alone
  std::map<std::string, place*> on_machine_{{"bank", bank_}};
  std::map<std::string, std::int64_t> clocks_; ///< how far each machine is ahead
  std::uint64_t debits_ = 0;
  bool is_spread_ = false, has_rivals_ = false;
  bool awaits_spread_ = false; ///< the branch's keys may wait until the operator repeats the spread
};

} // namespace
} // namespace restores

generated::generator generated::make_generator(const flag_set&) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::restores_types>();
  return {.run = [](hanse::test::world& w) { restores::story{w}.tell(); }};
}
