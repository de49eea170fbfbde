// Tells the nearest causes of a failure in the order of their times:
//
//      412 ms  coordinator gets vote(1, true) from participant2
//                stores committed/1 = true
//            !   reports decided transaction=1 outcome=commit
//                sends outcome(1, true) to participant1, participant2 (lost)
#include "hanse/lab/picture/causes.hpp"
#include "hanse/lab/picture/value_words.hpp"

#include <algorithm>
#include <format>
#include <ranges>
#include <regex>

namespace hanse::sim {
namespace {

// With more, the story is complete more often, and fills more of the terminal.
constexpr std::size_t told_steps_max = 24, told_faults_max = 12, told_effects_max = 8, told_size_max = 240;
constexpr std::size_t told_commit_size_max = 140, story_size_max = 5000; // bytes; the second counts only the steps
constexpr float told_distance_max = 10;

/// Cuts hashes to their first eight digits, and takes the zeros out of numbered keys.
std::string briefly(const std::string& text, std::size_t size_max = told_size_max) {
  static const std::regex hash{R"(\b((?:0x)?[0-9a-f]{8})[0-9a-f]{24,}\b)"}, zeros{R"(/0{4,}(\d))"};
  const auto brief = std::regex_replace(std::regex_replace(text, hash, "$1…"), zeros, "/$1");
  return one_line(whole_characters(brief, size_max)) + (brief.size() > size_max ? "…" : "");
}

class story_teller {
public:
  explicit story_teller(const run_picture& picture) : picture_(picture) {}

  std::vector<std::string> tell() {
    if (!causes_.has_blamed) return {};
    for (const auto index : chosen()) moments_[index].is_step() ? tell_step(index) : tell(index, text_of(index));
    return std::move(lines_);
  }

private:
  /// The lowest ranks are told. A step counts as nearer than it is if it reports an event, because an engine reports
  /// what matters to its protocol, and if it takes a message that a faulty replica has changed.
  float rank_of(std::size_t step) const {
    const auto distance = causes_.of[step].distance;
    if (distance == 0) return -told_distance_max;
    const auto& effects = causes_.of[step].effects;
    const bool reports =
        std::ranges::any_of(effects, [this](auto i) { return moments_[i].kind == moment_kind::event; });
    const auto sent = causes_.index_of(moments_[step].cause);
    const bool takes_lie =
        sent != causes_.none && moments_[sent].is_struck && picture_.faulty.contains(moments_[sent].node);
    return distance + (effects.empty() ? 0.5F : 0) - (reports ? 1.0F : 0) - (takes_lie && !effects.empty() ? 4.0F : 0);
  }

  /// Returns the blamed calls, the last faults and restarts, the nearest steps, and the last step with each kind of
  /// event.
  std::set<std::size_t> chosen() {
    std::vector<std::size_t> steps, faults, restarts;
    std::set<std::size_t> told;
    std::map<std::string, std::size_t> last_reports; // by the event's name
    for (std::size_t i = 0; i < causes_.end; ++i) {
      const auto& m = moments_[i];
      const auto& standing = causes_.of[i];
      if (standing.distance == causes_.unrelated || !standing.is_shown) continue;
      if (m.is_step()) active_engines_[m.node].insert(m.engine);
      if (m.is_step()) times_[causes_.pattern_of(i)].push_back(m.at_us);
      if (m.is_step() && !standing.is_repeated && standing.distance <= told_distance_max) steps.push_back(i);
      const bool shows_at_messages = m.label == "drop" || m.label == "delay" || m.label == "adversary";
      if (m.kind >= moment_kind::fault && !shows_at_messages) faults.push_back(i);
      if (m.kind == moment_kind::start && !m.text.empty()) restarts.push_back(i);
      const auto cause = causes_.index_of(m.cause);
      if (m.kind == moment_kind::event && cause != causes_.none) last_reports[m.label] = cause;
      if (standing.is_blamed && (cause == causes_.none || !moments_[cause].is_step() || m.kind == moment_kind::answer))
        told.insert(i);
    }
    std::ranges::sort(steps, {}, [this](std::size_t i) { return std::pair{rank_of(i), ~i}; });
    std::size_t size = 0;
    for (const auto step : steps | std::views::take(told_steps_max)) {
      if (size > story_size_max && causes_.of[step].distance > 0) break;
      told.insert(step);
      tell_step(step);
      for (const auto& line : std::exchange(lines_, {})) size += line.size();
    }
    told.insert_range(faults | std::views::reverse | std::views::take(told_faults_max));
    told.insert_range(restarts | std::views::reverse | std::views::take(told_faults_max));
    told.insert_range(last_reports | std::views::values | std::views::take(told_effects_max));
    return told;
  }

  /// Names the engine only if several of its node have a part.
  std::string actor_of(const moment& m) const {
    const auto active = active_engines_.find(m.node);
    const bool has_several = m.engine != 0 && active != active_engines_.end() && active->second.size() > 1;
    return m.node + (has_several ? '/' + picture_.engines[m.engine].name : "");
  }

  std::string text_of(std::size_t index) const {
    const auto& m = moments_[index];
    const auto words = briefly(m.words()), actor = actor_of(m);
    switch (m.kind) {
    case moment_kind::received: {
      const auto sent = causes_.index_of(m.cause);
      const bool is_late = sent != causes_.none && moments_[sent].is_struck;
      return std::format("{} gets {} from {}{}", actor, words, m.peer,
                         is_late ? std::format(" (sent at {} ms)", moments_[sent].at_us / 1000) : "");
    }
    case moment_kind::local:
      return std::format("{} gets {}{}", actor, words, m.label);
    case moment_kind::timer:
      return std::format("a timer fires at {}{}", actor, words.empty() ? "" : ": " + words);
    case moment_kind::start:
      return actor + (words.empty() ? " starts" : " starts " + words);
    case moment_kind::call:
      return std::format("{} makes the {}", actor, words);
    case moment_kind::answer:
      return std::format("{} has the answer {}", actor, words);
    case moment_kind::event:
      return std::format("{} reports {}", actor, words);
    default:
      return std::ranges::contains(picture_.nodes, m.node) ? std::format("FAULT at {}: {}", actor, words)
                                                           : "FAULT: " + words;
    }
  }

  std::string fate_of(std::size_t sent) const {
    const auto& m = moments_[sent];
    const auto arrival = causes_.arrival_of(sent);
    if (arrival == causes_.none) return std::format(" ({})", m.note.empty() ? "never arrives" : briefly(m.note));
    return m.is_struck ? std::format(" ({}; arrives at {} ms)", briefly(m.note), moments_[arrival].at_us / 1000) : "";
  }

  void tell(std::size_t index, const std::string& text) {
    lines_.push_back(
        std::format("{:6} ms {} {}", moments_[index].at_us / 1000, causes_.of[index].is_blamed ? '!' : ' ', text));
  }

  void tell_step(std::size_t step) {
    const auto pattern = causes_.pattern_of(step);
    const auto& times = times_[pattern];
    const bool repeats = !pattern.empty() && times.size() > 1;
    tell(step,
         text_of(step) + (repeats ? std::format("  [{} times since {} ms]", times.size(), times.front() / 1000) : ""));
    const auto first = lines_.size();
    const auto add = [this](const std::string& text, bool is_blamed = false) {
      lines_.push_back(std::format("{:10}{}   {}", "", is_blamed ? '!' : ' ', text));
    };
    if (!moments_[step].note.empty()) add(briefly(moments_[step].note));
    std::map<std::string, std::size_t> line_of_message;
    for (const auto index : causes_.of[step].effects) {
      const auto& m = moments_[index];
      const bool has_room = lines_.size() - first < told_effects_max;
      if (m.kind == moment_kind::event && (has_room || causes_.of[index].is_blamed))
        add("reports " + briefly(m.words()), causes_.of[index].is_blamed);
      if (m.kind == moment_kind::store && has_room) add("stores " + changes_in_words(m));
      if (m.kind == moment_kind::answer && has_room) add("answers " + briefly(m.words()));
      if (m.kind != moment_kind::sent) continue;
      if (const auto line = line_of_message.find(m.words()); line != line_of_message.end()) {
        if (lines_[line->second].size() < 2 * told_size_max) lines_[line->second] += ", " + m.peer + fate_of(index);
      } else if (has_room) {
        line_of_message[m.words()] = lines_.size();
        add(std::format("sends {} to {}{}", briefly(m.words()), m.peer, fate_of(index)));
      }
    }
  }

  /// The short changes come first, so that a line shows many.
  static std::string changes_in_words(const moment& commit) {
    std::vector<std::string> all;
    for (const auto& [key, before, after] : commit.changes | std::views::take(told_size_max)) {
      const bool shows_before = before && before->size() <= 20;
      all.push_back(briefly(!after ? key + " erased" : key + (shows_before ? ": " + *before + " → " : " = ") + *after));
    }
    std::ranges::stable_sort(all, {}, &std::string::size);
    return briefly(all | std::views::join_with(std::string_view{"; "}) | std::ranges::to<std::string>(),
                   told_commit_size_max);
  }

  const run_picture& picture_;
  const std::deque<moment>& moments_ = picture_.moments();
  const failure_causes causes_{picture_};
  std::map<std::string, std::vector<std::int64_t>> times_; ///< of the steps that repeat each other, by their pattern
  std::map<std::string, std::set<std::uint32_t>> active_engines_; ///< among the causes, by node
  std::vector<std::string> lines_;
};

} // namespace

std::vector<std::string> run_picture::story() const {
  return story_teller{*this}.tell();
}

} // namespace hanse::sim
