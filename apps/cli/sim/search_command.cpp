// hanse sim search: runs a scenario again and again, with faults that follow from what the runs so far have reached. It
// repeats and shrinks the first failure. Then it writes a scenario that repeats the failure, and a picture.
#include "hanse/cli/sim/failing_run.hpp"
#include "hanse/cli/sim/search_summary.hpp"
#include "hanse/cli/sim/shards.hpp"
#include "hanse/cli/sim/summary_report.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/lab/faults/message_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/plan/event_faults.hpp"
#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/lab/platforms/remote_hosts.hpp"
#include "hanse/lab/record/run_record.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr auto search_progress_every = std::chrono::seconds{5};
constexpr std::size_t undone_reasons_max = 40;
constexpr std::uint64_t seeds_of_a_shard = 1'000'000'000;
constexpr std::array<std::uint64_t, 3> repeated_runs{0, 10, 100}; ///< a search without a failure makes these again
constexpr std::size_t difference_size_max = 300;                  ///< characters of each side

struct search_arguments : shard_arguments {
  std::uint64_t from_seed = 1;
  std::optional<std::uint64_t> seeds;
  std::optional<std::uint32_t> minutes;
  std::size_t jobs = 0;
  bool listed_faults = false;
};

bool is_counted(const sim::counts::value_type& kind) {
  return kind.second > 0;
}

/// Returns the first difference between a run and its repetition, or null if there is none.
json difference_between(const trial& first, const trial& again) {
  if (again.has_died && again.kind == verdict_kind::could_not_run) return {};
  const auto ending = [](const trial& t) { return t.kind == verdict_kind::passed ? "the run passes" : t.problem; };
  const auto sides = [](const std::string& one, const std::string& other) -> json {
    const auto common = static_cast<std::size_t>(std::ranges::mismatch(one, other).in1 - one.begin());
    const auto from = common < difference_size_max ? 0 : common - difference_size_max / 2;
    return {{"first", printable(one.substr(from), difference_size_max)},
            {"again", printable(other.substr(from), difference_size_max)}};
  };
  const auto [one, other] = std::ranges::mismatch(first.story, again.story);
  if (!first.has_died && !again.has_died && (one != first.story.end() || other != again.story.end()))
    return sides(one == first.story.end() ? ending(first) : *one, other == again.story.end() ? ending(again) : *other);
  return again.kind == first.kind && again.place == first.place ? json{} : sides(ending(first), ending(again));
}

/// Returns the path of a failure's files, without their endings. They replace only those of the same scenario.
std::string stem_of_failure(const std::filesystem::path& out, std::uint64_t seed, const json& document) {
  const auto first = (out / ("sim-failure-" + std::to_string(seed))).string();
  for (std::size_t number = 1;; ++number) {
    auto stem = number == 1 ? first : first + '-' + std::to_string(number);
    const auto text = read_text_file(stem + ".json", scenario_size_max);
    const auto other = text ? parse_json(*text) : text.error();
    if (!other || !other->is_object() || other->value("name", json{}) == document.value("name", json{})) return stem;
  }
}

class fault_search {
public:
  /// `store` is null unless the search is a shard.
  fault_search(command_context& c, search_arguments a, scenario_file plan, json document, shard_store* store)
      : c_(c), a_(std::move(a)), plan_(std::move(plan)), document_(std::move(document)), store_(store),
        runs_(c, a_, a_.jobs, interrupts_.abort, [this] { show_progress(); }) {}

  /// Returns the summary, or nothing after it has reported an error.
  std::optional<json> run() {
    runs_.expect_scenario(plan_);
    runs_.set_hang_timeout(hang_timeout::confirming);
    runs_.stories = trial_runs::story_choice::failing;
    for (const auto& rule : plan_.scenario.faults)
      if (rule.what == sim::fault_kind::faulty ? rule.count > 0 : rule.permille > 0)
        want_messages(rule.handler, rule.protocol);
    for (const auto& a : a_.listed_faults&& plan_.schedule ? *plan_.schedule : script()) {
      const auto* hit = a.as<sim::interception>();
      if (hit && hit->aim.handler != sim::reply_handler) want_messages(hit->aim.handler, "");
      if (const auto* fault = a.as<sim::message_fault>()) want_messages(fault->handler, "");
      if (names_messages(a) && !plan_.attacks_may_miss) idle_attacks_.insert(describe(a, plan_.scenario));
    }
    if (a_.listed_faults || run_without_faults()) {
      if (store_ && !failure_) take_stored_runs();
      find_failure();
    }
    if (c_.exit_code == exit_failed) return std::nullopt;
    return std::make_optional(summarise());
  }

private:
  using hang_timeout = trial_runs::hang_timeout;

  /// Searches until a run fails, and then repeats and shrinks that run.
  void find_failure() {
    if (!failure_) explore();
    found_after_ = seconds();
    runs_.stories = trial_runs::story_choice::none;
    if (c_.exit_code == exit_failed) return;
    if (!failure_) return repeat_passing_runs();
    if (failure_->outcome.has_hung) {
      if (!fails_without_faults_ && !is_generous_) shrink_hang();
    } else if (fails_again() && !fails_without_faults_) {
      shrink_failure();
    }
  }

  /// Returns the attacks of the scenario's file.
  std::vector<sim::action> script() const {
    auto attacks = plan_.schedule.value_or(std::vector<sim::action>{});
    std::erase_if(attacks, [](const sim::action& a) { return !is_attack(a); });
    return attacks;
  }

  /// Returns whether the file's schedule has more than attacks, as that of a failure does.
  bool has_whole_schedule() const { return plan_.schedule && script().size() < plan_.schedule->size(); }

  void want_messages(const std::string& handler, const std::string& protocol) {
    if (!handler.empty()) unseen_messages_[handler] = "handler";
    if (!protocol.empty()) unseen_messages_[protocol.substr(0, protocol.find('/'))] = "protocol";
  }

  void note_messages(const trial& t) {
    std::erase_if(unseen_messages_, [&](const auto& entry) { return t.message_names.contains(entry.first); });
  }

  json failing_document() const {
    return fails_without_faults_ ? failure_->document
                                 : with_attempt(failure_->document, plan_.scenario, failure_->attempt);
  }

  /// Repeats the failing run, and notes the first difference. Returns whether it has failed in the same way.
  bool fails_again() {
    runs_.stories = trial_runs::story_choice::all;
    const auto again = runs_.run_one(failing_document());
    runs_.stories = trial_runs::story_choice::none;
    if (again) difference_ = difference_between(failure_->outcome, *again);
    if (again) note_repetition(*again);
    failure_->outcome.story.clear();
    return again && again->fails_like(failure_->outcome);
  }

  void note_repetition(const trial& again) {
    if (again.kind <= verdict_kind::no_evidence || again.has_failed())
      failure_repeats_ &= again.fails_like(failure_->outcome);
  }

  /// Notes the first difference, which shows that the seed does not decide all that happens.
  void repeat_passing_runs() {
    runs_.stories = trial_runs::story_choice::all;
    for (const auto& [attempt, first] : passing_runs_) {
      const auto again = runs_.run_one(with_attempt(document_, plan_.scenario, attempt));
      if (again && !again->has_hung) difference_ = difference_between(first, *again);
      if (!again || !difference_.is_null()) return;
    }
  }

  void shrink_failure() {
    c_.err << "Run " << runs_done_ << (failure_->outcome.has_hung ? " seems to hang" : " fails")
           << ". Leaving out what it does not need; Ctrl-C stops that.\n"
           << std::flush;
    shrinking_runs_ = shrink(*failure_, plan_.scenario, runs_);
  }

  /// Shrinks with a short timeout, and repeats the result with a longer one. If that ends, the run may only have been
  /// slow. The search then goes on from this run, with so long a timeout that a second hang needs no repetition.
  void shrink_hang() {
    auto found = failure_->attempt;
    runs_.set_hang_timeout(hang_timeout::shrinking);
    shrink_failure();
    runs_.set_hang_timeout(hang_timeout::confirming);
    const auto again = runs_.run_one(failing_document());
    if (!again || again->fails_like(failure_->outcome)) {
      if (again) failure_->outcome = *again;
      return runs_.set_hang_timeout(hang_timeout::shrinking); // for the picture
    }
    c_.err << "Run " << runs_done_-- << " may only be slow. The search goes on, and waits longer.\n" << std::flush;
    failure_.reset();
    shrinking_runs_ = 0;
    under_way_.push_front(std::move(found));
    is_generous_ = true;
    runs_.set_hang_timeout(hang_timeout::generous);
    runs_.stories = trial_runs::story_choice::failing;
    find_failure();
  }

  double own_seconds() const { return std::chrono::duration<double>(steady_now() - began_).count(); }
  double seconds() const { return earlier_seconds_ + own_seconds(); }
  std::size_t features() const { return explorer_ ? explorer_->features() : 0; }

  bool gives_up_after(std::uint64_t runs) const {
    if (!a_.seeds && !a_.minutes) return runs >= 1000 && seconds() >= 120;
    return runs == a_.seeds || (a_.minutes && seconds() >= 60.0 * *a_.minutes);
  }

  void show_progress() {
    if (steady_now() < shown_ + search_progress_every || !shows_progress()) return;
    shown_ = steady_now();
    if (failure_)
      c_.err << "Actions in the failing run: " << failure_->attempt.faults.schedule.size() << '\n' << std::flush;
    else
      c_.err << runs_done_ << " seeds in " << static_cast<int>(seconds()) << " s, " << features() << " features\n"
             << std::flush;
  }

  /// Returns whether a run says anything about the engines. If it does not, the search ends.
  bool has_run(const trial& t) {
    if (t.is_broken) c_.exit_code = exit_failed;
    if (t.kind == verdict_kind::could_not_run) obstacle_.emplace(error{errc::none, t.problem}, t.kind);
    return !t.is_broken && !obstacle_;
  }

  /// Learns which events the engines report, and how long the steps take. Returns whether the search can go on.
  bool run_without_faults() {
    auto calm = document_;
    if (calm.erase("faults") + calm.erase("schedule") > 0) calm["schedule"] = json::array(); // which links the nodes
    auto t = runs_.run_one(calm);
    if (!t || !has_run(*t)) return false;
    if (t->kind == verdict_kind::no_evidence) {
      plan_.notes = t->notes;
      obstacle_.emplace(error{errc::none, "the scenario checks nothing without any fault: " + t->problem}, t->kind);
      return false;
    }
    fails_without_faults_ = t->has_failed();
    if (fails_without_faults_) failure_ = {calm, {plan_.seed.value_or(1)}, *t};
    events_ = t->events;
    handlers_ = t->handlers;
    calm_early_checks_ = t->early_checks;
    if (!document_.contains("duration_ms") && !document_.contains("duration_s") && t->work_ms > 0)
      plan_.scenario.duration_ms = t->work_ms;
    note_messages(*t);
    // An engine that throws even without faults may do so on purpose.
    if (std::ranges::none_of(t->undone_turns, [](const auto& entry) { return is_exception(entry.first); }))
      document_.emplace("undone_turns", "fail");
    if (!t->has_hung) runs_.expect_time(own_seconds());
    const bool judges_progress = has_step(plan_.steps, "check_progress") || has_step(plan_.steps, "check_followed");
    explorer_.emplace(plan_.scenario, a_.from_seed,
                      sim::search_setup{events_, t->coverage, t->usual_handlers, t->has_engine_messages,
                                        judges_progress, script(), runs_programs(plan_)});
    return true;
  }

  sim::attempt listed_attempt(std::uint64_t seed) const {
    auto faults = sim::plan_faults(plan_.scenario, seed);
    if (has_whole_schedule()) return {seed, {*plan_.schedule, std::move(faults.event_rules)}};
    const auto attacks = script();
    faults.schedule.insert(faults.schedule.begin(), attacks.begin(), attacks.end());
    sim::limit_faulty_nodes(plan_.scenario, faults.schedule);
    std::ranges::stable_sort(faults.schedule, {}, &sim::action::at);
    return {seed, std::move(faults)};
  }

  /// Returns nothing if the attempt depends on a result that is still missing.
  std::optional<sim::attempt> next_attempt(std::uint64_t number) {
    return explorer_ ? explorer_->next() : listed_attempt(a_.from_seed + number);
  }

  /// Brings the search to where it was when it stopped. The same results lead to the same attempts.
  void take_stored_runs() {
    store_->read_runs([this](const json& line) {
      if (line.at("number") != runs_done_) return; // an earlier line is damaged
      auto t = trial_from_json(line.at("trial"));
      earlier_seconds_ = line.at("seconds").get<double>();
      take(next_attempt(runs_done_).value(), std::move(t));
    });
    runs_stored_ = runs_done_;
    if (runs_done_ > 0) c_.err << "It goes on after " << runs_done_ << " finished runs.\n" << std::flush;
  }

  void explore() {
    document_["duration_ms"] = plan_.scenario.duration_ms;
    if (!plan_.nodes.empty() && (!a_.listed_faults || plan_.steps_begin_with_faults))
      document_.emplace("steps_begin", "with_faults");
    auto started = runs_done_;
    const auto next = [&]() -> std::optional<json> {
      if (started == runs_done_ + under_way_.size()) {
        if (gives_up_after(started)) return std::nullopt;
        auto attempt = next_attempt(started);
        if (!attempt) return std::nullopt;
        under_way_.push_back(*std::move(attempt));
      }
      using enum trial_runs::story_choice;
      runs_.stories = std::ranges::count(repeated_runs, started) > 0 ? all : failing;
      return std::make_optional(with_attempt(document_, plan_.scenario, under_way_[started++ - runs_done_]));
    };
    runs_.run(next, [&](trial t) {
      if (runs_done_ == runs_stored_ && !explorer_ && !t.has_hung && !is_generous_) runs_.expect_time(own_seconds());
      if (!t.has_failed() && !t.story.empty()) passing_runs_.emplace_back(under_way_.front(), t);
      if (!t.has_failed()) t.story.clear();
      auto line = store_ ? json{{"number", runs_done_}, {"seconds", seconds()}, {"trial", trial_as_json(t)}} : json{};
      take(std::move(under_way_.front()), std::move(t));
      under_way_.pop_front();
      if (failure_ || !early_check_.empty() || obstacle_ || c_.exit_code == exit_failed) return false;
      const auto stored = store_ ? store_->add(std::move(line)) : ok();
      if (!stored) c_.fail("write the results", stored.error());
      return stored.has_value();
    });
  }

  void take(sim::attempt attempt, trial t) {
    if (!has_run(t)) return;
    ++runs_done_;
    note_messages(t);
    for (const auto& [reason, n] : t.undone_turns)
      if (undone_turns_.size() < undone_reasons_max || is_exception(reason)) undone_turns_[reason] += n;
    std::erase_if(idle_attacks_, [&](const auto& attack) { return !t.idle_attacks.contains(attack); });
    hit_aims_.merge(t.hit_aims);
    for (const auto& text : t.unjudged) ++unjudged_[text];
    for (const auto& step : t.early_checks)
      if (explorer_ && !calm_early_checks_.contains(step)) early_check_ = early_check_in_words(step);
    for (const auto& [kind, n] : t.faults) faults_[kind] += n;
    for (const auto& [kind, n] : t.checked) checked_[kind] += n;
    for (const auto& [name, n] : t.events) events_[name] += n;
    for (const auto& [name, n] : t.handlers) handlers_[name] += n;
    for (const auto& [name, n] : t.round_fields) round_fields_[name] += n;
    const bool has_faults = std::ranges::any_of(t.faults, is_counted);
    has_judged_faults_ |= has_faults && t.kind != verdict_kind::no_evidence;
    if (t.kind == verdict_kind::no_evidence) {
      ++inconclusive_;
      inconclusive_example_ = "run " + std::to_string(runs_done_) + ": " + t.problem;
    } else if (t.has_failed()) {
      failure_ = {document_, std::move(attempt), std::move(t)};
      return;
    }
    auto& schedule = attempt.faults.schedule;
    schedule.insert(schedule.end(), t.event_faults.begin(), t.event_faults.end());
    if (explorer_) explorer_->learn({attempt.seed, std::move(schedule), std::move(t.coverage)});
  }

  /// Returns the events, messages and round fields that the scenario requires, but that appeared in no run. A single
  /// run cannot decide this, because its faults may suppress them.
  std::vector<std::string> never_reached() const {
    auto events = plan_.sometimes;
    for (const auto& rule : plan_.scenario.faults)
      events.insert(events.end(), {rule.on, sim::event_faults{plan_.scenario, rule, 0}.last_event()});
    std::vector<std::string> never;
    for (const auto& event : events)
      if (!event.empty() && !events_.contains(event) && std::ranges::count(never, event) == 0) never.push_back(event);
    for (const auto& [field, runs] : round_fields_)
      if (runs == 0) never.push_back("a message with a number in a field \"" + field + '"');
    for (const auto& [name, kind] : unseen_messages_)
      never.push_back("a message with the " + kind + " \"" + name + '"');
    for (const auto& rule : plan_.scenario.faults)
      if (!rule.engine.empty() && !missed_by(rule, faults_, hit_aims_).empty())
        never.push_back("an engine \"" + rule.engine + "\" with the fault " + std::string{type_of(rule.what).name});
    for (const auto& attack : idle_attacks_) never.push_back("a message for the attack \"" + attack + '"');
    return never;
  }

  /// Returns what makes a search without a failure worth less than it seems.
  std::vector<std::string> doubts() const {
    auto notes = plan_.notes;
    for (std::size_t i = 0; i < plan_.scenario.faults.size(); ++i)
      if (const auto missed = missed_by(plan_.scenario.faults[i], faults_, hit_aims_); !missed.empty())
        notes.push_back("faults[" + std::to_string(i) + "] has hit no " + std::string{missed} + " in any run");
    if (std::ranges::none_of(faults_, is_counted)) notes.emplace_back("no run has had a fault");
    if (has_whole_schedule() && !a_.listed_faults)
      notes.emplace_back("only the attacks of \"schedule\" were kept; --listed-faults keeps all of its actions");
    for (const auto& [text, runs] : unjudged_)
      notes.push_back("in " + std::to_string(runs) + " runs, " + printable(text));
    if (!difference_.is_null()) notes.push_back("a passing run " + difference_in_words(difference_));
    if (!undone_turns_.empty()) notes.push_back(undone_turns_in_words(undone_turns_));
    if (checked_.size() == 1 && checked_.contains("calls"))
      notes.emplace_back("only the steps that make calls have judged them; add a check such as check_history");
    return notes;
  }

  /// Returns the verdict of a search that has ended before its last run.
  std::optional<check_verdict> early_verdict() const {
    const auto ended = [](verdict_kind kind, std::string why) {
      return check_verdict{{errc::none, std::move(why)}, kind};
    };
    if (failure_)
      return ended(verdict_kind::failed,
                   "seed " + std::to_string(failure_->attempt.seed) + ": " + failure_->outcome.problem);
    if (!early_check_.empty()) return ended(verdict_kind::failed, "in the last run, " + early_check_);
    if (obstacle_) return obstacle_;
    if (interrupts_.abort.is_set()) return ended(verdict_kind::interrupted, "the search has not made all of its runs");
    return std::nullopt;
  }

  json summarise() {
    const auto early = early_verdict();
    const bool has_ended_early = early.has_value();
    const auto never = has_ended_early ? std::vector<std::string>{} : never_reached();
    std::vector<std::string> idle_handlers;
    for (const auto& [name, users] : handlers_)
      if (users == 0) idle_handlers.push_back(name);
    const bool has_checked = std::ranges::any_of(checked_, is_counted) && !has_only_idle_checks(checked_);
    const bool lacks_evidence =
        !has_ended_early && (!has_checked || inconclusive_ == runs_done_ || (inconclusive_ > 0 && !has_judged_faults_));
    const auto notes = failure_ ? failure_->outcome.notes : runs_done_ > 0 ? doubts() : plan_.notes;
    json summary{{"scenario", plan_.scenario.name},
                 {"has_whole_nodes", !plan_.nodes.empty()},
                 {"from_seed", a_.from_seed},
                 {"seeds", runs_done_},
                 {"inconclusive", inconclusive_},
                 {"lacks_evidence", lacks_evidence},
                 {"features", features()},
                 {"faults", faults_},
                 {"checked", checked_},
                 {"events", events_},
                 {"unreached_handlers", idle_handlers},
                 {"never", never},
                 {"notes", notes},
                 {"seconds", found_after_},
                 {"interrupted", interrupts_.abort.is_set()}};
    if (inconclusive_ > 0) summary["inconclusive_example"] = inconclusive_example_;
    if (failure_) summary["failure"] = write_failure();
    if (!early_check_.empty()) summary["early_check"] = early_check_;
    if (early)
      set_verdict(summary, early->kind, early->detail);
    else
      judge_evidence(summary);
    return summary;
  }

  json write_failure() {
    const auto& attempt = failure_->attempt;
    const auto& outcome = failure_->outcome;
    const auto document = failing_document();
    const auto stem = stem_of_failure(a_.out, attempt.seed, document);
    json written{{"seed", attempt.seed},
                 {"problem", outcome.problem},
                 {"shrinking_runs", shrinking_runs_},
                 {"has_died", outcome.has_died},
                 {"has_hung", outcome.has_hung},
                 {"follows_events", !attempt.faults.event_rules.empty()},
                 {"schedule", document.value("schedule", json::array())}};
    if (!difference_.is_null()) written["difference"] = difference_;
    // A run that has died has left no record, so the times of its actions are those of the file.
    written["actions"] =
        outcome.has_died ? actions_in_words(attempt.faults.schedule, plan_.scenario, {}) : outcome.actions;
    if (const auto done = replace_file(stem + ".json", to_line(document, 1) + '\n'); !done) {
      c_.fail("write the failing scenario", done.error());
      return written;
    }
    written["file"] = stem + ".json";
    std::error_code is_stale; // a run that dies draws nothing, and must not seem to have drawn an earlier picture
    std::filesystem::remove(stem + ".html", is_stale);
    const auto drawn = outcome.has_died ? std::nullopt : runs_.run_one(document, stem + ".html");
    if (drawn && !drawn->fails_like(outcome)) written.emplace("difference", difference_between(outcome, *drawn));
    if (drawn && !drawn->is_broken) note_repetition(*drawn);
    if (drawn && drawn->fails_like(outcome)) written["story"] = drawn->causes;
    if (!failure_repeats_) written["repeats"] = false;
    if (drawn && !drawn->is_broken && !is_stale && std::filesystem::exists(stem + ".html"))
      written["picture"] = stem + ".html";
    return written;
  }

  command_context& c_;
  const search_arguments a_;
  scenario_file plan_;
  json document_;
  shard_store* const store_;
  interrupt_watch interrupts_;
  trial_runs runs_;
  std::optional<sim::explorer> explorer_; ///< empty with --listed-faults
  std::deque<sim::attempt> under_way_;    ///< those without a result, in their order
  const steady_time began_ = steady_now();
  steady_time shown_ = began_;
  double found_after_ = 0;
  double earlier_seconds_ = 0;    ///< before the shard started again
  std::uint64_t runs_stored_ = 0; ///< the same
  sim::counts events_, handlers_, round_fields_, faults_, checked_, undone_turns_, unjudged_;
  std::set<std::string> hit_aims_;
  std::set<std::string> idle_attacks_; ///< of the file, in words: those that have hit nothing in any run
  std::map<std::string, std::string> unseen_messages_;       ///< names that faults aim at, with "handler" or "protocol"
  std::vector<std::pair<sim::attempt, trial>> passing_runs_; ///< those of `repeated_runs`, with their stories
  json difference_;                                          ///< between a run and its repetition
  std::uint64_t runs_done_ = 0, inconclusive_ = 0, shrinking_runs_ = 0;
  std::string inconclusive_example_;
  std::set<std::string> calm_early_checks_; ///< the scenario breaks the rules of these steps on purpose
  std::string early_check_;                 ///< in words: another step whose rule was broken after it had passed
  std::optional<check_verdict> obstacle_;   ///< why the search cannot go on
  std::optional<failing_run> failure_;
  bool fails_without_faults_ = false;
  bool failure_repeats_ = true;    ///< no repetition of the failing run has ended in another way
  bool is_generous_ = false;       ///< a run has been so slow that it seemed to hang
  bool has_judged_faults_ = false; ///< a run with faults has had a verdict
};

/// Returns the result of a shard. Each shard is a search of its own, and the first one has the seeds of the user.
std::optional<json> search_shard(command_context& c, search_arguments a, const scenario_file& plan,
                                 const json& document, shard_store& store) {
  a.from_seed += *a.shard * seeds_of_a_shard;
  if (const auto watched = store.watch_reads(); !watched) {
    c.fail("write the results", watched.error());
    return std::nullopt;
  }
  store.expect_reads(files_in_parameters(plan));
  share_interpreters(plan);
  const auto summary = fault_search{c, a, plan, document, &store}.run();
  if (!summary || c.exit_code == exit_failed) return std::nullopt;
  if (summary->at("interrupted") == true) {
    report_verdict(c, *summary, search_text(*summary) + "The same command goes on after the finished runs.\n", a.junit);
    return std::nullopt;
  }
  auto result = search_result(*summary);
  if (result) return std::make_optional(*std::move(result));
  c.fail("write the results", result.error());
  return std::nullopt;
}

void search_in_shards(command_context& c, const CLI::App& command, const search_arguments& a, const scenario_file& plan,
                      const json& document) {
  const auto used = find_used_files(plan, a.copies);
  if (!used) return c.fail("read the files of the scenario", used.error());
  const json settings{document, a.from_seed, a.seeds.value_or(0), a.minutes.value_or(0), a.listed_faults};
  run_shards(c, command, a, {"search", settings, *used, {a.scenario}},
             [&](shard_store& store) { return search_shard(c, a, plan, document, store); });
}

void search_scenario(command_context& c, const CLI::App& command, search_arguments a) {
  begin_shards(command);
  if (!choose_shard(c, a)) return;
  auto plan = read_scenario(c, a, scenario_runner::simulator);
  if (!plan) return;
  if (a.listed_faults && plan->schedule && command.count("--from-seed") == 0) // as in the file of a failure
    a.from_seed = plan->seed.value_or(a.from_seed);
  auto document = document_with_variables(a);
  if (!document) return c.fail("read the scenario", document.error());
  if (!a.hosts.empty() && a.shards == 0) {
    const auto hosts = read_hosts(a.hosts);
    if (!hosts) return c.fail("read the hosts", hosts.error());
    a.shards = static_cast<std::uint32_t>(hosts->size());
  }
  if (a.shards > 0) return search_in_shards(c, command, a, *plan, *document);
  std::error_code failed;
  std::filesystem::create_directories(a.out, failed);
  if (failed) return c.fail("write the results", io_failure(a.out, failed.value()));
  share_interpreters(*plan);
  if (const auto summary = fault_search{c, a, *std::move(plan), *std::move(document), nullptr}.run())
    report_verdict(c, *summary, search_text(*summary), a.junit);
}

} // namespace

void add_search_command(CLI::App& sim, command_context& context) {
  auto* s = sim.add_subcommand("search", "Look for faults that make a scenario fail, and explain the failure");
  auto a = std::make_shared<search_arguments>();
  s->add_option("SCENARIO.json", a->scenario, "The scenario; docs/reference/scenarios.md describes it")->required();
  s->add_option("--set", a->set, "NAME=VALUE: set a variable of the scenario")->allow_extra_args(false);
  add_fidelity_option(*s, *a);
  s->add_option("--seeds", a->seeds,
                "How many runs at most, in each shard; without any limit, 1000 and at least two minutes")
      ->check(CLI::Range(std::uint64_t{1}, seeds_of_a_shard));
  s->add_option("--minutes", a->minutes, "How long at most")->check(CLI::Range(1U, 100'000U));
  s->add_option("--from-seed", a->from_seed, "The seed of the search, and of its first run")
      ->check(CLI::Range(std::uint64_t{0}, wire_number_max / 2))
      ->capture_default_str();
  s->add_option("--jobs", a->jobs, "How many runs at once; by default one for each core that it may use")
      ->check(CLI::Range(1, 1024));
  s->add_flag("--listed-faults", a->listed_faults, "Add no faults to those that the scenario lists");
  s->add_option("--out,--failures", a->out, "The directory for sim-failure-SEED.json and .html, and for shards")
      ->capture_default_str();
  s->add_option("--junit", a->junit, "Write the verdict to this file, as JUnit")->type_name("FILE.xml");
  s->add_option("--hosts", a->hosts, "Run a shard on each machine in this file, or in this job with \"slurm\"")
      ->type_name("FILE");
  add_host_options(*s, *a);
  add_shard_options(*s, *a);
  s->footer("Exit status 1 if a run fails, if none checked anything, if a check cannot run, and after "
            "Ctrl-C.\n\nExample:\n  hanse sim search raft.json\n  hanse sim search raft.json --minutes 60 --shards 4 "
            "--shard 0 --out results");
  s->callback([&context, s, a] { search_scenario(context, *s, *a); });
}

} // namespace hanse::app
