// Writes the moments of a run into the page of the folder `page/`.
#include "hanse/lab/picture/causes.hpp"
#include "hanse/lab/picture/value_words.hpp"

#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::sim {

std::string_view picture_page(); // apps/CMakeLists.txt makes it of the files in page/

namespace {

using nlohmann::json;

// With more, a browser takes longer to open the page.
constexpr std::size_t page_moments_max = 100'000;
constexpr std::size_t page_texts_size_max = 20'000'000; // bytes of the texts of all moments
constexpr std::size_t page_text_size_max = 4000;        // bytes of one of them
constexpr std::size_t page_changes_max = 200;           // keys of one commit
constexpr std::size_t page_stores_size_max = 5'000'000; // bytes of all stores at the end, shared evenly

constexpr std::array moment_names{"received", "local",   "timer", "start",  "sent",  "event",    "store",
                                  "received", "refused", "call",  "answer", "fault", "recovery", "misdeed"};

/// Returns the indexes of the last moments before the failure that fit on a page.
std::vector<std::size_t> fitting_moments(const std::deque<moment>& moments, const failure_causes& causes) {
  std::vector<std::size_t> rows;
  for (std::size_t i = causes.end, size = 0; i-- > 0 && rows.size() < page_moments_max && size < page_texts_size_max;) {
    if (!causes.of[i].is_shown) continue;
    rows.push_back(i);
    size += std::min(moments[i].words().size(), page_text_size_max);
    for (const auto& [key, before, after] : moments[i].changes | std::views::take(page_changes_max))
      size += key.size() + (before ? before->size() : 0) + (after ? after->size() : 0);
  }
  std::ranges::reverse(rows);
  return rows;
}

json json_of_moment(const moment& m) {
  std::string text{whole_characters(m.words(), page_text_size_max)};
  if (text.size() < m.words().size()) text += "… (cut; " + size_in_words(m.words().size()) + " in all)";
  if (m.kind == moment_kind::sent || m.kind == moment_kind::refused) text += ' ' + m.label;
  if (m.kind == moment_kind::local) text += m.label;
  json shown{{"at_us", m.at_us}, {"what", moment_names.at(std::to_underlying(m.kind))},
             {"node", m.node},   {"engine", m.engine},
             {"text", text},     {"peer", m.peer},
             {"label", m.label}, {"own", m.is_own}};
  if (!m.note.empty()) shown["note"] = m.note;
  if (m.copy > 1) shown["copy"] = m.copy;
  const auto or_null = [](const shared_text& value) { return value ? json(*value) : json{}; };
  for (const auto& [key, before, after] : m.changes | std::views::take(page_changes_max))
    shown["changes"].push_back(json::array({key, or_null(before), or_null(after)}));
  if (m.changes.size() > page_changes_max) shown["cut"] = m.changes.size() - page_changes_max;
  return shown;
}

/// Returns the engines with their stores as they were at the failure. The page goes back from there.
json json_of_engines(std::vector<pictured_engine> engines, const std::deque<moment>& moments, std::size_t end) {
  for (const auto& later : moments | std::views::drop(end) | std::views::reverse)
    for (const auto& change : later.changes) engines[later.engine].values[change.key] = change.before;
  const auto stores = static_cast<std::size_t>(std::ranges::count_if(engines, &pictured_engine::has_store));
  auto list = json::array();
  for (auto& engine : engines) {
    list.push_back({{"node", engine.node}, {"name", engine.name}});
    if (!engine.has_store) continue;
    std::erase_if(engine.values, [](const auto& entry) { return !entry.second; });
    auto& values = list.back()["values"] = json::array();
    for (std::size_t size = 0; const auto& [key, value] : engine.values)
      if ((size += key.size() + value->size()) <= page_stores_size_max / stores)
        values.push_back(json::array({key, *value}));
    list.back()["cut"] = engine.values.size() - values.size();
  }
  return list;
}

} // namespace

std::string run_picture::page(const std::string& title) const {
  const failure_causes causes{*this};
  const auto rows = fitting_moments(moments_, causes);
  json data{{"title", title},
            {"nodes", nodes},
            {"faulty", faulty},
            {"engines", json_of_engines(engines, moments_, causes.end)},
            {"problem", failure_ ? failure_->text : ""},
            {"explanation", failure_ ? failure_->explanation : ""},
            {"story", story()},
            {"is_cut", first_ > 1 || (!rows.empty() && std::ranges::any_of(causes.of | std::views::take(rows.front()),
                                                                           &failure_causes::standing::is_shown))},
            {"moments", json::array()}};
  for (const auto index : rows) {
    auto& shown = data["moments"].emplace_back(json_of_moment(moments_[index]));
    const auto link = [&](const char* name, std::size_t other) {
      if (const auto row = std::ranges::lower_bound(rows, other); row != rows.end() && *row == other)
        shown[name] = row - rows.begin();
    };
    link("cause", causes.shown_cause_of(index));
    if (causes.of[index].is_blamed) shown["evidence"] = true;
    if (causes.of[index].distance != causes.unrelated) shown["is_cause"] = true;
    const auto arrival = moments_[index].kind == moment_kind::sent ? causes.arrival_of(index) : causes.none;
    link("arrival", arrival);
    if (arrival != causes.none) shown["arrives_us"] = moments_[arrival].at_us;
  }
  if (failure_) {
    const auto at_us = std::max(failure_->at_us, rows.empty() ? 0 : moments_[rows.back()].at_us);
    data["moments"].push_back({{"at_us", at_us},
                               {"what", "violation"},
                               {"node", ""},
                               {"text", failure_->text},
                               {"own", false},
                               {"is_cause", causes.has_blamed}});
  }
  std::string escaped; // no text may end its element
  for (const auto c : data.dump(-1, ' ', false, json::error_handler_t::replace))
    c == '<' ? escaped += "\\u003c" : escaped += c;
  constexpr std::string_view place = "@TRACE@";
  std::string html{picture_page()};
  return html.replace(html.find(place), place.size(), escaped);
}

} // namespace hanse::sim
