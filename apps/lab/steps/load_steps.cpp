// The steps that call engines and keep a history of the calls: call and load.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/platforms/maelstrom.hpp"
#include "hanse/lab/record/history_check.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <cstring>

namespace hanse::app {

using nlohmann::json;

namespace {

/// Returns whether `text` contains `words`, other than as a part of longer words.
bool has_words(const std::string& text, const std::string& words) {
  const auto is_within_word = [&](std::size_t at) {
    const auto is_letter = [&](std::size_t i) { return std::isalnum(static_cast<unsigned char>(text[i])) != 0; };
    return at > 0 && at < text.size() && is_letter(at - 1) && is_letter(at);
  };
  for (auto at = text.find(words); at != text.npos; at = text.find(words, at + 1))
    if (!is_within_word(at) && !is_within_word(at + words.size())) return true;
  return false;
}

/// What `call` and `load` have in common.
struct call_plan {
  step_receiver to;
  std::string protocol;
  bool reliable = false;
  bool hedged = false;
  bool any_security = false;
  std::vector<std::string> no_effect; ///< an error that contains one of these texts says that the call had no effect
  std::shared_ptr<const std::set<std::string>> checked_protocols;

  explicit call_plan(step_reader& r)
      : to(r.receiver()), protocol(r.in.protocol("protocol")), reliable(r.in.flag("reliable")),
        hedged(r.in.flag("hedged")), any_security(r.in.flag("any_security")), no_effect(r.in.texts("no_effect")),
        checked_protocols(r.names.checked_protocols) {
    if (std::ranges::count(no_effect, "") > 0) r.in.problem("no_effect", "an empty text is part of every error");
    r.names.called_protocols.push_back(protocol);
  }

  bool had_no_effect(const error& why) const {
    if (const auto code = protocol == maelstrom_protocol ? maelstrom_code_of(why) : std::nullopt)
      return is_definite_in_maelstrom(*code);
    const auto text = to_string(why);
    return std::ranges::any_of(no_effect, [&](const auto& words) { return has_words(text, words); });
  }
};

/// `expect` is null if any answer is right.
bool is_wrong(const control_result& reply, const json& expect) {
  return reply && !expect.is_null() && !is_as_expected(*reply, expect);
}

/// One attempt of a call.
struct call_attempt {
  std::int64_t due_us = 0, at_us = 0, took_us = 0;
  endpoint from;
  std::string to;
  control_result reply = json{}; ///< null while the call is under way
  const char* outcome = "unknown";
  sim::moment_number moment = 0; ///< in the picture

  /// Returns the attempt as a line of a history.
  json line(const json& body) const {
    json j;
    j["due_us"] = due_us;
    j["at_us"] = at_us;
    j["took_us"] = took_us;
    j["from"] = from.text();
    j["to"] = to;
    j["body"] = body;
    j["reply"] = reply ? *reply : json{};
    j["error"] = reply ? std::string{} : to_string(reply.error());
    j["outcome"] = outcome;
    return j;
  }
};

/// Makes one attempt, and keeps it in the journal if a step will check it. The caller and the receiver are chosen now.
call_attempt attempt_call(const call_plan& plan, const endpoint& caller, const json& body, const json& expect,
                          steady_time due, step_work& w) {
  auto& journal = w.nodes.journal;
  call_attempt made{
      .due_us = journal.micros_at(due), .at_us = journal.stamp_call(), .from = caller, .to = plan.to.text()};
  bool is_sent = false, is_at_faulty = false;
  std::optional<std::size_t> number, line_number; // in the journal
  const bool keeps_line = journal.keeps_calls || plan.checked_protocols->contains(judged_in_python);
  const auto keep_line = [&] {
    if (!keeps_line) return;
    auto kept = made.line(body);
    kept["protocol"] = plan.protocol;
    line_number = journal.keep_call_line(to_line(kept), line_number);
  };
  const bool is_shown = journal.is_traced || journal.picture;
  const auto send = [&]() -> control_result {
    HANSE_TRY(const auto from, w.nodes.choose(caller, w.scope));
    HANSE_TRY(const auto to, plan.to.choose(from, w));
    HANSE_TRY(const auto identity, to.identity(w));
    made.from = from;
    made.to = to.text();
    made.at_us = journal.stamp_call();
    w.scope.involve(from.node);
    if (!w.nodes.state_of(from.node).running) return error{errc::unreachable, from.node + " is not running"};
    is_at_faulty = is_faulty(from.node, w) || is_faulty(to.to.node, w);
    if (plan.checked_protocols->contains(plan.protocol)) {
      HANSE_TRY(auto begun, call_of_line(made.line(body)));
      begun.is_at_faulty = is_at_faulty;
      number = journal.call_begins(plan.protocol, std::move(begun));
    }
    is_sent = true;
    keep_line();
    if (is_shown) made.moment = journal.show_call(from.node, "call " + to_line(body));
    if (journal.picture && line_number) journal.calls_of_lines[*line_number] = made.moment;
    return call(w, from, identity, plan.protocol, body, plan.reliable, plan.any_security, plan.hedged);
  };
  made.reply = send();
  auto& reply = made.reply;
  const bool has_lost_its_node = !reply && (reply.error() == errc::link_closed || reply.error() == errc::cancelled);
  if (has_lost_its_node && is_sent && plan.reliable && !w.scope.abort.is_set())
    reply = error{errc::in_doubt, to_string(reply.error()) + "; it may have been handled"};
  made.took_us = journal.stamp_outcome() - made.at_us;
  made.outcome = reply ? "ok" : !is_sent || plan.had_no_effect(reply.error()) ? "failed" : "unknown";
  if (is_shown && is_sent)
    journal.show_answer(made.moment, made.from.node,
                        to_line(body) + " = " + (reply ? to_line(*reply) : to_string(reply.error())));
  if (!is_at_faulty) { // otherwise, its outcome stays unknown
    if (number) {
      auto ended = *call_of_line(made.line(body));
      ended.is_wrong = is_wrong(reply, expect);
      ended.moment = made.moment;
      journal.call_ends(plan.protocol, *number, std::move(ended));
    }
    keep_line();
  }
  return made;
}

/// Returns null if any reply is right.
json read_expected_reply(step_reader& r) {
  const auto* expect = r.in.find("expect");
  if (expect && expect->is_null())
    r.names.notes.insert(R"("expect": null has no effect: it accepts any answer; an answer without a value is [])");
  return expect ? *expect : json{};
}

expected<unit> judge_reply(const control_result& reply, const json& expect, const std::string& expect_error) {
  if (!reply) return to_string(reply.code()) == expect_error ? ok() : reply.error();
  if (!expect_error.empty()) return error{errc::bad_value, "expected the error " + expect_error + ", got an answer"};
  if (is_wrong(reply, expect))
    return error{errc::bad_value, "expected " + compact(expect) + ", got " + compact(*reply)};
  return ok();
}

/// Calls an engine one or more times and compares each reply with the expected one.
step_action call_step(step_reader& r) {
  const auto from = r.place_to_choose("from");
  const call_plan plan{r};
  const auto body = r.in.required_list("body");
  const auto expect = read_expected_reply(r);
  const auto expect_error = r.in.text("expect_error");
  r.check_code("expect_error", expect_error);
  if (r.in.has("expect") && !expect_error.empty())
    r.in.problem("expect_error", "this and \"expect\" exclude each other");
  const auto count = r.count();
  return [=](step_work& w) -> step_result {
    if (plan.to.is_fixed) HANSE_CHECK(plan.to.identity(w)); // a missing engine is not the error that is expected
    HANSE_TRY(const auto filled_body, w.nodes.fill(body, w.scope));
    HANSE_TRY(const auto filled_expect, w.nodes.fill(expect, w.scope));
    std::string what;
    for (std::uint32_t i = 0; i < count; ++i) {
      const auto made = attempt_call(plan, from, filled_body, filled_expect, steady_now(), w);
      const auto& reply = made.reply;
      what = made.from.text() + " -> " + made.to + ": ";
      if (const auto fine = judge_reply(reply, filled_expect, expect_error); !fine) {
        w.nodes.journal.fail(
            {.at_us = w.nodes.journal.now_us(), .text = what + to_string(fine.error()), .calls = {made.moment}});
        return fine.error();
      }
      what += reply ? compact(*reply) : "the error " + expect_error;
    }
    return step_outcome{count, what};
  };
}

bool is_misfit(errc code) {
  return code == errc::schema_mismatch || code == errc::unsupported_protocol || code == errc::unsupported_version;
}

/// The results of all calls of a load.
struct load_tally {
  std::mutex mutex; ///< guards everything below
  std::vector<std::uint64_t> latencies_us;
  std::uint64_t failed = 0, repeated = 0;
  std::uint64_t wrong = 0;  ///< of the failed calls, those with another answer than expected
  errc misfit = errc::none; ///< an error which says that a call does not fit its engine
  std::string problem;      ///< of the first wrong answer, or else of the first failure
  sim::blame blamed;        ///< that call
};

constexpr std::pair<const char*, double> load_percentiles[] = {
    {"p50_us", .5}, {"p90_us", .9}, {"p99_us", .99}, {"max_us", 1}};

struct load_plan : call_plan {
  using call_plan::call_plan;

  std::vector<endpoint> from;
  json bodies;               ///< each call has one of them
  json expect;               ///< null: any reply is right
  double per_second = 0;     ///< calls of each caller
  std::uint64_t seconds = 5; ///< duration
  std::uint32_t at_once = 8; ///< concurrent calls of each caller
  std::uint64_t failed_max = 0, wrong_max = 0;
  std::map<std::string, std::uint64_t> at_most; ///< limits of figures such as p99_us
  std::uint32_t retries = 0;
  milliseconds call_timeout{30'000};
  std::string history; ///< gets a line for each attempt; empty: none

  /// Returns the number of calls of each caller.
  std::uint64_t calls() const {
    return static_cast<std::uint64_t>(std::max(1.0, per_second * static_cast<double>(seconds)));
  }
};

/// Makes one attempt of a load's call, which is written to the open file `history` unless that is none.
control_result attempt_in_load(const load_plan& plan, const endpoint& from, const json& body, const json& expect,
                               steady_time due, const unique_fd& history, step_work& w, sim::moment_number& moment) {
  HANSE_TRY(const auto filled, w.nodes.fill(body, w.scope));
  step_scope scope{std::min(w.scope.deadline, steady_now() + plan.call_timeout), w.scope.abort};
  step_work alone{w.nodes, scope};
  auto made = attempt_call(plan, from, filled, expect, due, alone);
  moment = made.moment;
  for (const auto& node : scope.involved()) w.scope.involve(node);
  if (history) HANSE_CHECK(write_all(history.get(), as_byte_view(to_line(made.line(filled)) + "\n"), plan.history));
  return std::move(made.reply);
}

/// Notes what `failed_max` has tolerated, and its user may not have had in mind.
void note_tolerated(const load_plan& plan, const load_tally& t, run_journal& journal) {
  const auto load = "a load of " + plan.protocol + " for " + plan.to.text();
  if (t.latencies_us.size() + t.failed < plan.calls() * plan.from.size())
    journal.note_unjudged(load +
                          R"( had no time for all its calls, which "failed_max" tolerates; lower "call_timeout_ms")");
  if (t.latencies_us.empty() && !plan.expect.is_null()) journal.count_checked("answers", 0);
  if (t.misfit != errc::none)
    journal.note_unjudged(load + " had calls that failed with " + std::string{to_string(t.misfit)} +
                          "; compare its protocol and bodies with the engine");
  else if (t.wrong == 0 && t.latencies_us.empty())
    journal.note_unjudged(load + " got no answer to any of its calls");
}

step_result judge_load(const load_plan& plan, load_tally& t, double seconds) {
  const auto answered = t.latencies_us.size(), made = answered + t.failed, all = plan.calls() * plan.from.size();
  if (t.failed > plan.failed_max)
    return failed_at("failed_max", {errc::bad_value, std::to_string(t.failed) + " of " + std::to_string(made) +
                                                         " calls failed; " + t.problem});
  if (t.wrong > plan.wrong_max)
    return failed_at("wrong_max", {errc::bad_value, std::to_string(t.wrong) + " of " + std::to_string(made) +
                                                        " answers were wrong; " + t.problem});
  if (made < all && all - answered > plan.failed_max)
    return error{errc::timed_out, std::to_string(made) + " of " + std::to_string(all) +
                                      R"( calls made; raise "timeout_s", or lower "call_timeout_ms")"};
  if (answered == 0 && !plan.at_most.empty())
    return error{errc::bad_value, "no call was answered, so no latency is within \"at_most\"; " + t.problem};
  json figures{{"calls", answered},
               {"failed", t.failed},
               {"wrong", t.wrong},
               {"repeated", t.repeated},
               {"per_second", std::round(static_cast<double>(answered) / seconds * 10) / 10}};
  auto text = std::to_string(answered) + " calls, " + figures["per_second"].dump() + "/s";
  std::ranges::sort(t.latencies_us);
  for (const auto& [name, part] : load_percentiles) { // by nearest rank
    const auto rank = static_cast<std::size_t>(std::ceil(part * static_cast<double>(answered)));
    const auto us = answered == 0 ? 0 : t.latencies_us[rank - 1];
    figures[name] = us;
    text += ", " + std::string{name, std::strlen(name) - 3} + " " + duration_text(us);
    if (const auto limit = plan.at_most.find(name); limit != plan.at_most.end() && us > limit->second)
      return failed_at(name, {errc::bad_value, text + "; expected at most " + duration_text(limit->second)});
  }
  if (plan.retries > 0) text += "; " + std::to_string(t.repeated) + " were repeated";
  if (t.failed > 0) text += "; " + std::to_string(t.failed) + " failed: " + t.problem;
  return step_outcome{answered, std::move(text), false, std::move(figures)};
}

/// Makes the calls of a load. Each call under way has a task, and one more task waits until the next call is due.
///
/// A call's latency counts from when it was due, not from when it was sent. Otherwise, a stall would hide the calls
/// that it delays (coordinated omission; G. Tene, "How NOT to Measure Latency", 2013).
class load_run {
public:
  load_run(const load_plan& plan, json expect, unique_fd history, step_work& w)
      : plan_(plan), expect_(std::move(expect)), history_(std::move(history)), w_(w), callers_(plan.from.size()) {}

  step_result run() {
    work();
    for (std::unique_lock lock{tally_.mutex}; !tasks_.empty(); lock.lock()) { // these may start further ones
      auto ending = std::exchange(tasks_, {});
      lock.unlock();
      ending.clear();
    }
    const auto end = w_.scope.abort.is_set() ? std::min(steady_now(), end_of_rate()) : end_of_rate();
    w_.nodes.journal.add_load(begin_, end);
    if (w_.scope.abort.is_set()) return errc::cancelled;
    const auto seconds = std::max(1e-6, std::chrono::duration<double>(end - begin_).count());
    auto verdict = judge_load(plan_, tally_, seconds);
    if (verdict) note_tolerated(plan_, tally_, w_.nodes.journal);
    if (tally_.failed > plan_.failed_max || tally_.wrong > plan_.wrong_max) w_.nodes.journal.fail(tally_.blamed);
    return verdict;
  }

private:
  static constexpr std::size_t tasks_max = 1024; // each is a thread; further calls wait

  struct caller {
    std::uint64_t due = 0, begun = 0, under_way = 0;
  };

  steady_time due_time(std::uint64_t number) const {
    const std::chrono::duration<double> after{static_cast<double>(number) / plan_.per_second};
    return begin_ + std::chrono::duration_cast<steady_time::duration>(after);
  }

  /// Returns the end of the time over which the rate counts. That is the planned end if the answers have kept pace with
  /// the calls, however late each one was. Otherwise, the time grows as much as the answers were slower than the calls.
  steady_time end_of_rate() const {
    const auto planned_end = due_time(plan_.calls()), last_due = due_time(plan_.calls() - 1);
    if (tally_.latencies_us.empty()) return planned_end;
    const auto lag = last_answer_ - std::chrono::microseconds{std::ranges::min(tally_.latencies_us)} - last_due;
    if (lag <= planned_end - last_due) return planned_end;
    if (last_due == begin_) return last_answer_;
    const auto share = lag / static_cast<steady_time::rep>(plan_.calls() - 1); // of the time after the last call
    return std::min(last_answer_, planned_end + lag + share);
  }

  bool is_cut_short() const { return w_.scope.abort.is_set() || steady_now() >= w_.scope.deadline; }

  void work() {
    const auto all = plan_.calls() * callers_.size();
    std::unique_lock lock{tally_.mutex};
    while (next_ < all && !is_cut_short()) {
      const auto turn = next_++, index = turn % callers_.size();
      lock.unlock();
      w_.scope.abort.wait_until(std::min(due_time(turn / callers_.size()), w_.scope.deadline));
      lock.lock();
      auto& c = callers_[index];
      ++c.due;
      if (c.under_way == plan_.at_once) continue; // the first of them to end makes this call
      if (++busy_ == started_ && started_ < tasks_max && next_ < all) {
        ++started_;
        tasks_.emplace_back([this] { work(); });
      }
      for (++c.under_way; c.begun < c.due && !is_cut_short(); lock.lock()) {
        const auto due = due_time(c.begun++);
        lock.unlock();
        make_call(plan_.from[index], due);
      }
      --c.under_way;
      --busy_;
    }
  }

  void make_call(const endpoint& from, steady_time due) {
    auto& journal = w_.nodes.journal;
    const auto& body = plan_.bodies[w_.nodes.random_below(plan_.bodies.size())];
    sim::moment_number moment = 0;
    const auto attempt = [&] {
      return without_exceptions([&] { return attempt_in_load(plan_, from, body, expect_, due, history_, w_, moment); });
    };
    auto reply = attempt();
    std::uint32_t repeated = 0;
    for (; !reply && repeated < plan_.retries && !w_.scope.abort.is_set(); ++repeated) reply = attempt();
    const call_sample sample{journal.micros_at(due), journal.now_us(), reply && !is_wrong(reply, expect_)};
    journal.add(sample);
    std::lock_guard lock{tally_.mutex};
    tally_.repeated += repeated > 0;
    if (sample.is_answered) last_answer_ = steady_now();
    if (sample.is_answered)
      return tally_.latencies_us.push_back(static_cast<std::uint64_t>(sample.ended_us - sample.due_us));
    ++tally_.failed;
    if (!reply && is_misfit(reply.code())) tally_.misfit = reply.code();
    if (reply ? ++tally_.wrong > 1 : tally_.failed > 1) return;
    tally_.problem =
        from.text() + ": " + (reply ? "another answer than expected: " + compact(*reply) : to_string(reply.error()));
    tally_.blamed = {.at_us = journal.now_us(), .text = tally_.problem, .calls = {moment}};
  }

  const load_plan& plan_;
  const json expect_;
  const unique_fd history_;
  step_work& w_;
  const steady_time begin_ = steady_now();
  load_tally tally_; ///< its mutex also guards the members below
  std::vector<caller> callers_;
  steady_time last_answer_ = begin_;
  std::uint64_t next_ = 0;             ///< the callers take turns
  std::size_t started_ = 1, busy_ = 0; ///< tasks, with that of `run`
  std::list<task> tasks_;
};

step_result run_load(const load_plan& plan, step_work& w) {
  if (plan.to.is_fixed) HANSE_CHECK(plan.to.identity(w));
  HANSE_TRY(auto expect, w.nodes.fill(plan.expect, w.scope));
  unique_fd history;
  if (!plan.history.empty()) {
    HANSE_TRY(const auto file, w.nodes.fill_text(plan.history, w.scope));
    HANSE_TRY(history, open_file(file, O_WRONLY | O_CREAT | O_APPEND));
  }
  w.nodes.journal.work_begins();
  return load_run{plan, std::move(expect), std::move(history), w}.run();
}

json read_bodies(object_reader& in) {
  if (!in.has("bodies")) return json::array({in.required_list("body")});
  auto bodies = in.required_list("bodies");
  if (in.find("body")) in.problem("body", "this and \"bodies\" exclude each other");
  if (bodies.empty() || !std::ranges::all_of(bodies, &json::is_array))
    in.problem("bodies", "expected a list of bodies, such as [[\"read\", \"k\"], [\"write\", \"k\", 1]]");
  return bodies;
}

step_action load_step(step_reader& r) {
  constexpr std::uint64_t calls_max = 1'000'000; // 8 MB of latencies
  load_plan plan{r};
  plan.from = r.places("from");
  plan.bodies = read_bodies(r.in);
  plan.expect = read_expected_reply(r);
  plan.per_second = r.in.decimal("per_second", 100'000);
  if (plan.per_second <= 0) r.in.problem("per_second", "expected calls per second of each of \"from\", more than 0");
  plan.seconds = r.in.number("seconds", 1, 86'400, 5);
  plan.at_once = r.in.count("at_once", 1, 64, 8);
  plan.failed_max = r.in.number("failed_max", 0, 1'000'000, 0);
  plan.wrong_max = r.in.number("wrong_max", 0, 1'000'000, 0);
  if (r.in.has("wrong_max") && plan.expect.is_null())
    r.in.problem("wrong_max", "no answer is wrong without \"expect\"");
  r.in.object("at_most", [&](object_reader& limits) {
    for (const auto& [name, part] : load_percentiles)
      if (const auto us = limits.number(name, 1, wire_number_max, 0); us > 0) plan.at_most[name] = us;
  });
  if (plan.calls() * plan.from.size() > calls_max)
    r.in.problem("per_second", "more than 1000000 calls in all: fewer, or not so long");
  plan.retries = r.in.count("retries", 0, 100, 0);
  plan.call_timeout = milliseconds{r.in.number("call_timeout_ms", 1, 86'400'000, 30'000)};
  plan.history = r.in.text("history");
  if (!r.in.has("timeout_s")) // the last call gets all its time, too
    r.step.timeout =
        std::chrono::seconds{plan.seconds} + std::max(r.step.timeout, plan.call_timeout * (1 + plan.retries));
  return [plan](step_work& w) { return run_load(plan, w); };
}

} // namespace

step_kinds load_steps() {
  return {{"call", {call_step, "Calls an engine.", "calls"}},
          {"load", {load_step, "Calls an engine at a steady pace, and reports the latencies.", "calls"}}};
}

} // namespace hanse::app
