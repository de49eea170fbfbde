#include "hanse/lab/checks/jepsen.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

namespace hanse::sim {

namespace {

constexpr std::size_t edn_depth_max = 32;

/// A value of EDN, Clojure's notation for data. Keywords and symbols become JSON strings.
struct edn_value {
  std::string json = "null";
  std::vector<edn_value> items = {}; ///< of a list; of a map, keys and values in turn
  std::size_t line = 0;

  bool is_map() const { return json.front() == '{'; }
  bool is_text() const { return json.front() == '"'; }
  std::string text() const { return is_text() ? json.substr(1, json.size() - 2) : json; }

  const edn_value* find(std::string_view key) const {
    for (std::size_t i = 0; i + 1 < items.size(); i += 2)
      if (items[i].text() == key) return &items[i + 1];
    return nullptr;
  }
};

error history_error(std::size_t line, const std::string& what, errc code = errc::bad_value) {
  return {code, "line " + std::to_string(line) + ": " + what};
}

/// Returns the length of the quoted string at the start of `text`, or npos if it does not end.
std::size_t quoted_length(std::string_view text) {
  for (std::size_t i = 1; i < text.size(); i += text[i] == '\\' ? 2 : 1)
    if (text[i] == '"') return i + 1;
  return text.npos;
}

/// Returns one spelling for equal numbers. A database's driver may return the BigInt 3N or the BigDecimal 3.00M for 3.
std::string plain_edn_number(std::string word) {
  if (word.front() == '+') word.erase(0, 1);
  const bool is_decimal = word.back() == 'M';
  if (is_decimal || word.back() == 'N') word.pop_back();
  if (!is_decimal || word.find('.') == word.npos || word.find_first_of("eE") != word.npos) return word;
  word.erase(word.find_last_not_of('0') + 1);
  if (word.back() == '.') word.pop_back();
  return word;
}

class edn_reader {
public:
  edn_reader(std::string_view text, std::size_t line) : rest_(text), line_(line) {}

  bool at_end() {
    while (!rest_.empty() && std::string_view{" \t\r\n,;"}.find(rest_.front()) != rest_.npos)
      take(rest_.front() == ';' ? rest_.find('\n') : 1);
    return rest_.empty();
  }

  expected<edn_value> next(std::size_t depth = 0) {
    if (at_end()) return history_error(line_, "a value is missing");
    if (depth > edn_depth_max) return history_error(line_, "values are nested too deeply", errc::too_deep);
    if (rest_.front() == '"') {
      const auto length = quoted_length(rest_);
      if (length == rest_.npos) return history_error(line_, "a string does not end");
      return edn_value{take(length), {}, line_};
    }
    const bool is_set = rest_.starts_with("#{");
    if (is_set) take(1);
    if (const auto kind = std::string_view{"[({"}.find(rest_.front()); kind != rest_.npos)
      return collection("])}"[kind], kind == 2 && !is_set, depth);
    const auto word = take(rest_.find_first_of(" \t\r\n,;\"[](){}"));
    if (word.empty()) return history_error(line_, "a bracket closes nothing");
    if (word.front() == '#' && !word.starts_with("##")) return next(depth + 1); // a tag, unlike ##Inf
    if (word == "nil") return edn_value{"null", {}, line_};
    if (word.find_first_of("0123456789") == (word.front() == '-' || word.front() == '+'))
      return edn_value{plain_edn_number(word), {}, line_};
    const bool is_json = word == "true" || word == "false";
    return edn_value{is_json ? word : '"' + word.substr(word.front() == ':') + '"', {}, line_};
  }

private:
  std::string take(std::size_t length) {
    std::string taken{rest_.substr(0, length)};
    rest_.remove_prefix(taken.size());
    line_ += static_cast<std::size_t>(std::ranges::count(taken, '\n'));
    return taken;
  }

  expected<edn_value> collection(char closing, bool is_map, std::size_t depth) {
    edn_value all{is_map ? "{" : "[", {}, line_};
    std::vector<std::string> entries;
    for (take(1); at_end() || rest_.front() != closing;) {
      HANSE_TRY(auto item, next(depth + 1));
      if (is_map && all.items.size() % 2 == 1)
        entries.back() += ':' + item.json;
      else
        entries.push_back(item.json);
      all.items.push_back(std::move(item));
    }
    take(1);
    if (closing == '}') std::ranges::sort(entries); // equal sets and maps may be printed in any order
    for (const auto& entry : entries) all.json += (all.json.size() > 1 ? "," : "") + entry;
    all.json += is_map ? '}' : ']';
    return all;
  }

  std::string_view rest_;
  std::size_t line_;
};

/// Joins the two events of each call.
class event_pairing {
public:
  explicit event_pairing(history_keys keys) : keys_(keys) {}

  expected<unit> add_map(const edn_value& event) {
    const auto *process = event.find("process"), *type = event.find("type"), *operation = event.find("f");
    if (!event.is_map() || !process || !type || !operation)
      return history_error(event.line, "an event is a map with :process, :type and :f");
    if (const auto* index = event.find("index"); index && index->json == "0") begin_test();
    const auto* value = event.find("value");
    return add(*process, type->text(), operation->text(), value ? *value : edn_value{}, event);
  }

  expected<unit> add(const edn_value& process, const std::string& type, const std::string& operation,
                     const edn_value& value, const edn_value& event = {}) {
    if (process.is_text()) return ok(); // the nemesis
    ++time_;
    const auto open = open_.find(process.json);
    const bool has_key = keys_ == history_keys::first_argument;
    const bool has_value = type == "invoke" || (type == "ok" && operation == "read");
    if (has_key && has_value && value.items.size() != 2) return history_error(process.line, "expected [KEY VALUE]");
    const auto& plain = has_key && has_value ? value.items[1] : value;
    if (type == "invoke") {
      if (open != open_.end()) return history_error(process.line, "this process has a call under way already");
      const auto* client = event.find("client");
      recorded_call call{.client = client ? client->text() : process.json, .operation = operation};
      call.outcome = call_outcome::unknown;
      call.due_us = call.sent_us = call.answered_us = time_;
      if (has_key) call.arguments.push_back(value.items[0].json);
      if (operation == "cas")
        for (const auto& item : plain.items) call.arguments.push_back(item.json);
      else if (operation != "read")
        call.arguments.push_back(plain.json);
      open_[process.json] = history.size();
      history.push_back(std::move(call));
      return ok();
    }
    if (type != "ok" && type != "fail" && type != "info") return history_error(process.line, "unknown type " + type);
    if (open == open_.end() || history[open->second].operation != operation)
      return history_error(process.line, "this process has not invoked " + operation);
    auto& call = history[open->second];
    open_.erase(open);
    call.answered_us = time_;
    if (type != "info") call.outcome = type == "ok" ? call_outcome::ok : call_outcome::failed;
    if (const auto* result = has_value ? &plain : event.find("result")) call.result = result->json;
    return ok();
  }

  /// The calls that are still under way keep their unknown outcome.
  void begin_test() {
    if (!history.empty()) earlier_tests.push_back(std::exchange(history, {}));
    open_.clear();
    time_ = 0;
  }

  std::vector<call_history> earlier_tests;
  call_history history;

private:
  history_keys keys_;
  std::map<std::string, std::size_t> open_; ///< the call that each process has under way
  std::int64_t time_ = 0;
};

expected<unit> read_event_maps(std::string_view text, event_pairing& events) {
  for (edn_reader in{text, 1}; !in.at_end();) {
    HANSE_TRY(const auto value, in.next());
    if (!value.is_map() && value.json.front() != '[') return history_error(value.line, "expected an event");
    if (!value.is_map() && !value.items.empty() && !value.items.front().find("index")) events.begin_test();
    for (const auto& event : value.is_map() ? std::span{&value, 1} : std::span{value.items}) {
      HANSE_CHECK(events.add_map(event));
    }
  }
  return ok();
}

/// Returns what follows the name of a logger of events in a line of a log. The name of the logger and the text around
/// it depend on Jepsen's version, and on whether the line went to the console or to a file.
std::optional<std::string_view> logged_operation(std::string_view line) {
  for (const std::string_view logger : {" jepsen.util", " jepsen.print"})
    for (const std::string_view separator : {" - ", ": ", " "})
      if (const auto at = line.find(std::string{logger}.append(separator)); at != line.npos)
        return line.substr(at + logger.size() + separator.size());
  return std::nullopt;
}

/// Returns whether a text begins with the number of a process and a keyword. These loggers print other things, too.
bool begins_like_event(std::string_view text) {
  const auto number_end = text.find_first_not_of("0123456789");
  const auto keyword = text.find_first_not_of(" \t", number_end);
  return number_end > 0 && keyword != text.npos && text[keyword] == ':';
}

/// Returns whether Jepsen writes this line before the first event of a test, or after its last one.
bool separates_tests(std::string_view line) {
  for (const std::string logger : {" jepsen.core", " jepsen.util"})
    for (const auto* separator : {" - ", ": ", " "})
      for (const auto* text : {"Running test", "Relative time begins now", "Run complete"})
        if (line.find(logger + separator + text) != line.npos) return true;
  return false;
}

expected<unit> read_event_lines(std::string_view text, event_pairing& events) {
  const bool is_log = logged_operation(text).has_value(); // then it also has results and stack traces
  for (std::size_t number = 1; !text.empty(); ++number) {
    auto line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (const auto logged = logged_operation(line); logged && begins_like_event(*logged)) {
      line = *logged;
    } else if (is_log || line.find(" jepsen.") != line.npos) {
      if (separates_tests(line)) events.begin_test();
      continue;
    }
    edn_reader in{line, number};
    if (in.at_end()) continue;
    HANSE_TRY(const auto process, in.next());
    HANSE_TRY(const auto type, in.next());
    HANSE_TRY(const auto operation, in.next());
    HANSE_TRY(const auto value, in.next());
    if (process.is_text() && process.text() != "nemesis") return history_error(number, "expected an event");
    HANSE_CHECK(events.add(process, type.text(), operation.text(), value));
  }
  return ok();
}

std::string edn_of_json(std::string_view json) {
  std::string edn;
  while (!json.empty()) {
    const auto token = json.substr(0, json.front() == '"' ? quoted_length(json) : json.starts_with("null") ? 4 : 1);
    edn += token == "null" ? "nil" : token == "," || token == ":" ? " " : token;
    json.remove_prefix(token.size());
  }
  return edn;
}

std::string edn_string(std::string_view text) {
  std::string edn = "\"";
  for (const char c : text) edn += c == '\n' ? "\\n" : c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
  return edn + '"';
}

std::string edn_keyword(const std::string& name) {
  const auto allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
  return !name.empty() && name.find_first_not_of(allowed) == name.npos ? ':' + name : edn_string(name);
}

std::string event_value(const recorded_call& call, bool with_result, history_keys keys) {
  const bool has_key = keys == history_keys::first_argument && !call.arguments.empty();
  const auto arguments = std::span{call.arguments}.subspan(has_key);
  std::string value;
  for (const auto& argument : arguments) value += (value.empty() ? "" : ",") + argument;
  if (arguments.empty()) value = with_result && call.operation == "read" ? call.result : "null";
  if (arguments.size() > 1) value = '[' + value + ']';
  return edn_of_json(has_key ? '[' + call.arguments.front() + ',' + value + ']' : value);
}

} // namespace

expected<std::vector<call_history>> read_jepsen_tests(std::string_view text, history_keys keys) {
  event_pairing events{keys};
  const auto first = text.find_first_not_of(" \t\r\n");
  const bool has_maps = first != text.npos && std::string_view{"{[(#;"}.find(text[first]) != text.npos;
  HANSE_CHECK(has_maps ? read_event_maps(text, events) : read_event_lines(text, events));
  events.begin_test();
  if (events.earlier_tests.empty()) events.earlier_tests.emplace_back();
  return std::move(events.earlier_tests);
}

std::string write_jepsen(const call_history& history, history_keys keys) {
  std::vector<std::tuple<std::int64_t, bool, std::size_t>> events; // time, whether it ends the call, index of the call
  for (std::size_t i = 0; i < history.size(); ++i) {
    events.emplace_back(history[i].sent_us, false, i);
    events.emplace_back(std::max(history[i].sent_us, history[i].answered_us), true, i);
  }
  std::ranges::sort(events);
  std::vector<std::size_t> process_of(history.size()), idle;
  std::size_t processes = 0, index = 0;
  std::string text;
  for (const auto& [time_us, ends, i] : events) {
    const auto& call = history[i];
    const bool is_ok = ends && call.outcome == call_outcome::ok && !(call.operation == "cas" && call.result == "false");
    const bool is_unknown = call.outcome == call_outcome::unknown;
    if (!ends) {
      if (idle.empty()) idle.push_back(processes++);
      process_of[i] = idle.back();
      idle.pop_back();
    } else if (!is_unknown) { // after an unknown outcome, a process never calls again
      idle.push_back(process_of[i]);
    }
    const auto* type = !ends ? "invoke" : is_ok ? "ok" : is_unknown ? "info" : "fail";
    text += "{:index " + std::to_string(index++) + ", :time " + std::to_string(time_us) + (time_us ? "000" : "") +
            ", :process " + std::to_string(process_of[i]) + ", :type :" + type + ", :f " + edn_keyword(call.operation) +
            ", :value " + event_value(call, is_ok, keys);
    if (is_ok && call.operation != "read" && call.result != "null") text += ", :result " + edn_of_json(call.result);
    text += ", :client " + edn_string(call.client) + "}\n";
  }
  return text;
}

} // namespace hanse::sim
