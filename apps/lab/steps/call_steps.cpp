// The steps that send messages and compare what nodes report: ping, send_file, inject, assert and wait_until.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/requests/health.hpp"
#include "hanse/control/requests/lab.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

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
      const ping_request request{id, static_cast<std::uint64_t>(w.scope.left().count())};
      HANSE_TRY(const auto answer, w.nodes.ask(from, request, w.scope));
      best = std::min(best, answer.rtt_us);
    }
    return step_outcome{count, "best round trip " + duration_text(best)};
  };
}

/// Writes a file for a step that names none, and returns its path. Its bytes are the same in every run.
expected<std::string> generate_sample_file(const std::filesystem::path& directory) {
  bytes content(std::size_t{256} * 1024);
  seeded_random{1}.fill(content);
  const auto file = directory / "sample.bin";
  HANSE_CHECK(replace_file(file, as_text(content))); // another step may be sending it
  return file.string();
}

/// Copies a file into the folder from which the engines of a run may send, once for all steps. Returns the copy.
expected<std::filesystem::path> offer_file(const std::filesystem::path& file, const std::string& hash,
                                           const std::filesystem::path& directory) {
  const auto copy = (directory / sent_files_folder / hash).lexically_normal() / file.filename();
  HANSE_CHECK(make_private_directory(directory / sent_files_folder));
  HANSE_CHECK(make_private_directory(copy.parent_path()));
  std::error_code failed;
  if (std::filesystem::exists(copy, failed)) return copy;
  const auto part = temporary_name_beside(copy); // another step may be sending the same file
  if (std::filesystem::copy_file(file, part, failed)) std::filesystem::rename(part, copy, failed);
  if (failed) return io_failure(copy, failed.value());
  return copy;
}

/// Sends a file from a file_sender engine to a file_receiver engine and compares the hashes.
step_action send_file(step_reader& r) {
  const auto from = r.engine("from"), to = r.engine("to");
  const auto given = r.in.text("file");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto file,
              given.empty() ? generate_sample_file(w.nodes.directory()) : w.nodes.fill_text(given, w.scope));
    HANSE_TRY(const auto original, hash_file(file));
    const auto hash = to_hex(original.hash.view());
    HANSE_TRY(const auto sender, w.nodes.identity_of(from, w.scope));
    HANSE_TRY(const auto receiver, w.nodes.identity_of(to, w.scope));
    HANSE_TRY(const auto offered, offer_file(file, hash, w.nodes.directory()));
    HANSE_TRY(const auto there, w.nodes.platform().send_file(offered, from.node, w.scope));
    const auto order = json::array({"send_file", there.string(), receiver});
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
    HANSE_TRY(const auto fetched, w.nodes.platform().fetch_file(copy, to.node, w.scope));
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
    reasons = kind == "broken_signature" || !claim.node.empty() ? std::vector<std::string>{"bad_signature"}
              : kind == "replay" ? std::vector<std::string>{"replayed"}
                                 : std::vector<std::string>{"not_hosted", "wrong_signer", "wrong_peer"};
  return [=](step_work& w) -> step_result {
    const auto drops = [&]() -> expected<std::uint64_t> {
      HANSE_TRY(auto answer, w.nodes.ask(to.node, counters_request{}, w.scope));
      std::uint64_t sum = 0;
      for (const auto& reason : reasons) sum += answer.drops[reason];
      return sum;
    };
    HANSE_TRY(const auto target, w.nodes.identity_of(to, w.scope));
    inject_request request{.kind = kind, .target = target, .count = count};
    if (!claim.node.empty()) {
      HANSE_TRY(request.claim, w.nodes.identity_of(claim, w.scope));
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
  return {{"ping", {ping, "Measures the round trip.", "calls"}},
          {"inject", {inject, "Makes a node send forgeries, which the receiving node has to drop.", "forgeries"}},
          {"assert", {check_value, "Compares what a node reports at the JSON pointer `value`.", "assertions"}},
          {"wait_until", {check_value, "Waits until such a comparison holds.", "assertions"}},
          {"send_file", {send_file, "Sends a file from one engine to another, and compares the hashes.", "files"}}};
}

} // namespace hanse::app
