// The steps that send messages to engines and compare what nodes report: ping, call, load, send_file, inject, assert
// and wait_until.
#include "hanse/program/cluster/steps/steps.hpp"

#include "hanse/program/base/text_file.hpp"
#include "hanse/program/base/text_table.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>

namespace hanse::app {

using nlohmann::json;

namespace {

step_action ping(step_reader& r) {
  const auto from = r.node("from");
  const auto to = r.place("to");
  const auto count = r.count();
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto id, w.nodes.identity_of(to, w.scope));
    std::uint64_t best = UINT64_MAX;
    for (std::uint32_t i = 0; i < count; ++i) {
      const json request{{"command", "ping"}, {"destination", id}, {"timeout_ms", w.scope.left().count()}};
      HANSE_TRY(const auto answer, w.nodes.ask(from, request, w.scope));
      best = std::min(best, answer.at("rtt_us").get<std::uint64_t>());
    }
    return step_outcome{count, "best round trip " + duration_text(best)};
  };
}

/// Calls an engine one or more times and compares each reply with the expected one.
step_action call(step_reader& r) {
  const auto from = r.place("from");
  const auto to = r.receiver();
  const auto protocol = r.in.protocol("protocol");
  const auto body = r.in.required_list("body");
  const auto* expected_reply = r.in.find("expect");
  const auto expect = expected_reply ? *expected_reply : json{};
  const auto expect_error = r.in.text("expect_error");
  r.check_code("expect_error", expect_error);
  if (expected_reply && !expect_error.empty()) r.in.problem("expect_error", "this and \"expect\" exclude each other");
  const auto count = r.count();
  const auto reliable = r.in.flag("reliable");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto id, to.identity(w));
    HANSE_TRY(const auto filled_body, w.nodes.fill(body, w.scope));
    HANSE_TRY(const auto filled_expect, w.nodes.fill(expect, w.scope));
    std::string what;
    for (std::uint32_t i = 0; i < count; ++i) {
      const auto reply = app::call(w, from, id, protocol, filled_body, reliable);
      if (!expect_error.empty()) {
        if (reply) return error{errc::bad_value, "expected the error " + expect_error + ", got an answer"};
        if (to_string(reply.code()) != expect_error) return reply.error();
        what = "refused: " + expect_error;
      } else {
        if (!reply) return reply.error();
        if (!expect.is_null() && *reply != filled_expect)
          return error{errc::bad_value, "expected " + compact(filled_expect) + ", got " + compact(*reply)};
        what = compact(*reply);
      }
    }
    return step_outcome{count, from.text() + " -> " + to.text() + ": " + what};
  };
}

/// The results of all calls of a load.
struct tally {
  std::mutex mutex; ///< guards everything below
  std::vector<std::uint64_t> latencies_us;
  std::uint64_t failed = 0, repeated = 0;
  std::string problem; ///< of the first failure
};

constexpr std::pair<const char*, double> percentiles[] = {
    {"p50_us", .5}, {"p90_us", .9}, {"p99_us", .99}, {"max_us", 1}};

struct load_plan {
  std::vector<endpoint> from;
  step_receiver to;
  std::string protocol;
  json body, expect;         ///< null: any reply is right
  double per_second = 0;     ///< calls of each caller
  std::uint64_t seconds = 5; ///< duration
  std::uint32_t at_once = 8; ///< concurrent calls of each caller
  std::uint64_t failed_max = 0;
  std::map<std::string, std::uint64_t> at_most; ///< limits of figures such as p99_us
  std::uint32_t retries = 0;
  milliseconds call_timeout{30'000};
  bool reliable = false;
  std::string history; ///< gets a line for each attempt; empty: none

  /// Returns the number of calls of each caller.
  std::uint64_t calls() const {
    return static_cast<std::uint64_t>(std::max(1.0, per_second * static_cast<double>(seconds)));
  }
};

std::int64_t micros_between(steady_time from, steady_time to) {
  return std::chrono::duration_cast<std::chrono::microseconds>(to - from).count();
}

/// One attempt of a call, which is written to the open file `history` unless that is none.
control_result attempt(const load_plan& plan, const endpoint& from, const std::string& to, steady_time due,
                       const unique_fd& history, step_work& w) {
  HANSE_TRY(const auto body, w.nodes.fill(plan.body, w.scope));
  step_scope scope{std::min(w.scope.deadline, steady_now() + plan.call_timeout), w.scope.abort};
  step_work alone{w.nodes, scope};
  const auto begin = steady_now();
  auto reply = app::call(alone, from, to, plan.protocol, body, plan.reliable);
  if (!history) return reply;
  const json line{{"due_us", micros_between(w.nodes.started, due)},
                  {"at_us", micros_between(w.nodes.started, begin)},
                  {"took_us", micros_between(begin, steady_now())},
                  {"from", from.text()},
                  {"to", plan.to.text()},
                  {"body", body},
                  {"reply", reply ? *reply : json()},
                  {"error", reply ? "" : to_string(reply.error())}};
  HANSE_CHECK(write_all(history.get(), as_byte_view(to_line(line) + "\n"), plan.history));
  return reply;
}

/// A call's latency counts from when it was due, not from when it was sent. Otherwise, a stall would hide the calls
/// that it delays (coordinated omission; G. Tene, "How NOT to Measure Latency", 2013).
step_result run_load(const load_plan& plan, step_work& w) {
  HANSE_TRY(const auto to, plan.to.identity(w));
  HANSE_TRY(const auto expect, w.nodes.fill(plan.expect, w.scope));
  unique_fd history;
  if (!plan.history.empty()) {
    HANSE_TRY(const auto file, w.nodes.fill_text(plan.history, w.scope));
    HANSE_TRY(history, open_file(file, O_WRONLY | O_CREAT | O_APPEND));
  }
  for (const auto& from : plan.from) w.scope.involve(from.node);
  const auto calls = plan.calls(), all = calls * plan.from.size();
  const auto begin = steady_now();
  tally t;
  const auto call_on = [&](const endpoint& from, std::atomic<std::uint64_t>& next) {
    for (auto number = next++; number < calls; number = next++) {
      const std::chrono::duration<double> after{static_cast<double>(number) / plan.per_second};
      const auto due = begin + std::chrono::duration_cast<steady_time::duration>(after);
      if (w.scope.abort.wait_until(std::min(due, w.scope.deadline)) || steady_now() >= w.scope.deadline) return;
      auto reply = attempt(plan, from, to, due, history, w);
      std::uint32_t repeated = 0;
      for (; !reply && repeated < plan.retries && !w.scope.abort.is_set(); ++repeated)
        reply = attempt(plan, from, to, due, history, w);
      const auto took_us = micros_between(due, steady_now());
      std::lock_guard lock{t.mutex};
      t.repeated += repeated > 0;
      if (reply && (expect.is_null() || *reply == expect))
        t.latencies_us.push_back(static_cast<std::uint64_t>(took_us));
      else if (++t.failed == 1)
        t.problem = from.text() + ": " +
                    (reply ? "another answer than expected: " + compact(*reply) : to_string(reply.error()));
    }
  };
  std::vector<std::atomic<std::uint64_t>> next(plan.from.size()); // the number of each caller's next call
  run_tasks(next.size() * std::min<std::uint64_t>(plan.at_once, calls),
            [&](std::size_t i) { call_on(plan.from[i % next.size()], next[i % next.size()]); });
  if (w.scope.abort.is_set()) return errc::cancelled;

  const auto seconds = std::max(1e-6, std::chrono::duration<double>(steady_now() - begin).count());
  const auto answered = t.latencies_us.size(), made = answered + t.failed;
  if (t.failed > plan.failed_max)
    return error{errc::bad_value,
                 std::to_string(t.failed) + " of " + std::to_string(made) + " calls failed; " + t.problem};
  if (made < all) return error{errc::timed_out, std::to_string(made) + " of " + std::to_string(all) + " calls made"};
  json figures{{"calls", answered},
               {"failed", t.failed},
               {"repeated", t.repeated},
               {"per_second", std::round(static_cast<double>(answered) / seconds * 10) / 10}};
  auto text = std::to_string(answered) + " calls, " + figures["per_second"].dump() + "/s";
  std::ranges::sort(t.latencies_us);
  for (const auto& [name, part] : percentiles) { // by nearest rank
    const auto rank = static_cast<std::size_t>(std::ceil(part * static_cast<double>(answered)));
    const auto us = answered == 0 ? 0 : t.latencies_us[rank - 1];
    figures[name] = us;
    text += ", " + std::string{name, std::strlen(name) - 3} + " " + duration_text(us);
    if (const auto limit = plan.at_most.find(name); limit != plan.at_most.end() && us > limit->second)
      return error{errc::bad_value, text + "; expected at most " + duration_text(limit->second)};
  }
  if (plan.retries > 0) text += "; " + std::to_string(t.repeated) + " were repeated";
  if (t.failed > 0) text += "; " + std::to_string(t.failed) + " failed: " + t.problem;
  return step_outcome{answered, std::move(text), false, std::move(figures)};
}

step_action load(step_reader& r) {
  constexpr std::size_t threads_max = 1024;      // each concurrent call has a thread
  constexpr std::uint64_t calls_max = 1'000'000; // 8 MB of latencies
  load_plan plan;
  plan.from = r.places("from");
  plan.to = r.receiver();
  plan.protocol = r.in.protocol("protocol");
  plan.body = r.in.required_list("body");
  if (const auto* expect = r.in.find("expect")) plan.expect = *expect;
  plan.per_second = r.in.decimal("per_second", 100'000);
  if (plan.per_second <= 0) r.in.problem("per_second", "expected calls per second of each of \"from\", more than 0");
  plan.seconds = r.in.number("seconds", 1, 86'400, 5);
  plan.at_once = r.in.count("at_once", 1, 64, 8);
  if (plan.from.size() * plan.at_once > threads_max)
    r.in.problem("at_once", "more than " + std::to_string(threads_max) + " calls at once in all");
  plan.failed_max = r.in.number("failed_max", 0, 1'000'000, 0);
  r.in.object("at_most", [&](object_reader& limits) {
    for (const auto& [name, part] : percentiles)
      if (limits.has(name)) plan.at_most[name] = limits.number(name, 1, wire_number_max, 1);
  });
  if (plan.calls() * plan.from.size() > calls_max)
    r.in.problem("per_second", "more than 1000000 calls in all: fewer, or not so long");
  plan.retries = r.in.count("retries", 0, 100, 0);
  plan.call_timeout = milliseconds{r.in.number("call_timeout_ms", 1, 86'400'000, 30'000)};
  plan.reliable = r.in.flag("reliable");
  plan.history = r.in.text("history");
  if (!r.in.has("timeout_s")) r.step.timeout += std::chrono::seconds{plan.seconds};
  return [plan](step_work& w) { return run_load(plan, w); };
}

/// Sends a file from a file_sender engine to a file_receiver engine and compares the hashes.
step_action send_file(step_reader& r) {
  const auto from = r.engine("from"), to = r.engine("to");
  const auto given = r.in.required_text("file");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto file, w.nodes.fill_text(given, w.scope));
    HANSE_TRY(const auto original, hash_file(file));
    const auto hash = to_hex(original.hash.view());
    HANSE_TRY(const auto sender, w.nodes.identity_of(from, w.scope));
    HANSE_TRY(const auto receiver, w.nodes.identity_of(to, w.scope));
    HANSE_TRY(const auto there, w.nodes.send_file(file, from.node, w.scope));
    const auto order = json::array({"send_file", there, receiver});
    HANSE_TRY(const auto sent, app::call(w, {from.node, ""}, sender, "file_sender/1.0", order));
    if (sent.at(0) != hash)
      return error{errc::bad_checksum, "the sender's hash is " + compact(sent.at(0)) + ", the file's " + hash};
    std::filesystem::path copy;
    HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
      HANSE_TRY(const auto stat, app::call(w, {to.node, ""}, receiver, "file_receiver/1.0", json::array({"stat"})));
      if (stat.at(4) != true || stat.at(1) != hash)
        return "the file has not arrived; the receiver says " + compact(stat);
      copy = w.nodes.directory() / to.node / stat.at(0).get<std::string>();
      return std::string{};
    }));
    HANSE_TRY(const auto fetched, w.nodes.fetch_file(copy, to.node, w.scope));
    HANSE_TRY(const auto arrived, hash_file(fetched));
    if (arrived.hash != original.hash)
      return error{errc::bad_checksum, "the file that arrived is another one: " + copy.string()};
    return step_outcome{1, compact(sent.at(2)) + " parts, " + size_text(original.size) + ", hash equal"};
  };
}

/// Makes `from` send forgeries to `to`, which must count them as dropped for an expected reason.
step_action inject(step_reader& r) {
  const auto kind = r.in.required_choice("kind", {"broken_signature", "replay", "impostor"});
  const auto from = r.node("from");
  const auto to = r.place("to");
  const auto claim = r.in.has("claim") ? r.engine("claim") : endpoint{};
  const auto count = r.count();
  auto reasons = r.in.texts("counted_as");
  for (const auto& code : reasons) r.check_code("counted_as", code);
  if (reasons.empty())
    reasons = kind == "broken_signature" ? std::vector<std::string>{"bad_signature"}
              : kind == "replay"         ? std::vector<std::string>{"replayed"}
                                         : std::vector<std::string>{"not_hosted", "wrong_signer", "wrong_peer"};
  return [=](step_work& w) -> step_result {
    const auto drops = [&]() -> expected<std::uint64_t> {
      HANSE_TRY(const auto answer, w.nodes.ask(to.node, {{"command", "counters"}}, w.scope));
      std::uint64_t sum = 0;
      for (const auto& reason : reasons) sum += answer.at("drops").value(reason, std::uint64_t{0});
      return sum;
    };
    HANSE_TRY(const auto target, w.nodes.identity_of(to, w.scope));
    json request{{"command", "inject"}, {"kind", kind}, {"target", target}, {"count", count}};
    if (!claim.node.empty()) {
      HANSE_TRY(request["claim"], w.nodes.identity_of(claim, w.scope));
    }
    HANSE_TRY(const auto before, drops());
    HANSE_CHECK(w.nodes.ask(from, request, w.scope));
    std::uint64_t more = 0;
    HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
      HANSE_TRY(const auto after, drops());
      more = after - before;
      if (more >= count) return std::string{};
      return to.node + " counted " + std::to_string(more) + " drops, expected " + std::to_string(count);
    }));
    return step_outcome{count, "refused and counted at " + to.node + ": " + std::to_string(more)};
  };
}

/// Returns the value at `pointer`. Counters of drops that are 0 are not listed. With `may_lack_item`, an item beyond
/// the end of a list is null. Error: `not_found`, with what there is instead.
expected<json> value_at(const json& answer, const json::json_pointer& pointer, bool may_lack_item) {
  if (answer.contains(pointer)) return answer.at(pointer);
  auto missing = pointer;
  while (!answer.contains(missing.parent_pointer())) missing.pop_back();
  const auto above = missing.parent_pointer();
  const auto& parent = answer.at(above);
  const auto& key = missing.back();
  const auto is_index = !key.empty() && key.find_first_not_of("0123456789") == key.npos;
  if (parent.is_array() && is_index && may_lack_item) return json{};
  std::vector<std::string> keys;
  if (parent.is_object())
    for (const auto& [name, value] : parent.items()) keys.push_back(name);
  if (above.to_string() == "/drops" && missing == pointer) {
    if (key == to_string(errc_of(key))) return json(0);
    return error{errc::not_found, "no reason for drops is called \"" + key + "\"" + suggestion(key, keys)};
  }
  const auto hint = suggestion(key, keys);
  return error{errc::not_found, missing.to_string() + " does not exist" +
                                    (!hint.empty()       ? hint
                                     : parent.is_array() ? "; the list has " + std::to_string(parent.size()) + " items"
                                     : keys.empty()      ? "; " + above.to_string() + " is " + compact(parent)
                                                         : "; there are " + joined(keys))};
}

/// Compares a value that a node reports; `wait_until` repeats that until the comparison holds.
step_action check_value(step_reader& r) {
  const auto waits = r.step.kind == "wait_until";
  const auto node = r.node();
  const auto of =
      r.in.choice("of", {"status", "peers", "engines", "counters", "domain_status", "topic_list", "block_stat"});
  const auto value = r.in.required_text("value");
  try {
    (void)json::json_pointer{value};
  } catch (const json::exception&) {
    r.in.problem("value", "expected a JSON pointer like \"/drops/replayed\", found \"" + value + "\"");
  }
  std::string comparison;
  json given;
  for (const auto* name : {"equals", "differs", "at_least", "at_most"}) {
    const auto* found = r.in.find(name);
    if (!found) continue;
    if (!comparison.empty()) r.in.problem(name, "one comparison only, \"" + comparison + "\" is there already");
    comparison = name;
    given = *found;
    if (comparison.starts_with("at_") && !given.is_number())
      r.in.problem(name, "expected a number, found " + describe(given));
  }
  if (comparison.empty()) r.in.problem("", "expected one of the keys equals, differs, at_least or at_most");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto path, w.nodes.fill_text(value, w.scope));
    HANSE_TRY(const auto than, w.nodes.fill(given, w.scope));
    const auto place = node + " " + of + " " + path + " is ";
    std::string found_text;
    const auto look = [&]() -> expected<std::string> {
      HANSE_TRY(const auto answer, w.nodes.ask(node, {{"command", of}}, w.scope));
      const auto there = value_at(answer, json::json_pointer{path}, than.is_null());
      if (!there) return node + " " + of + ": " + there.error().detail;
      found_text = compact(*there);
      const auto found = there->is_null() && than.is_number() ? json(0) : *there; // not measured yet
      const bool holds = comparison == "equals"     ? found == than
                         : comparison == "differs"  ? found != than
                         : !found.is_number()       ? false
                         : comparison == "at_least" ? found >= than
                                                    : found <= than;
      return holds ? "" : place + found_text + "; expected: " + comparison + " " + compact(than);
    };
    if (waits) {
      HANSE_CHECK(wait_until(w, look));
    } else {
      HANSE_TRY(const auto problem, look());
      if (!problem.empty()) return error{errc::bad_value, problem};
    }
    return step_outcome{1, place + found_text};
  };
}

} // namespace

step_kinds call_steps() {
  return {{"ping", ping},          {"call", call},          {"load", load},
          {"inject", inject},      {"assert", check_value}, {"wait_until", check_value},
          {"send_file", send_file}};
}

} // namespace hanse::app
