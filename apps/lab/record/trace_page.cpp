#include "hanse/lab/record/trace_page.hpp"

#include "hanse/lab/record/message_copies.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/templates.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

namespace hanse::app {
namespace {

// With more, a browser takes longer to open the page.
constexpr std::size_t page_moments_max = 100'000;
constexpr std::size_t page_texts_size_max = 20'000'000; // bytes of the texts of all moments
constexpr std::size_t page_text_size_max = 4000;        // bytes of one of them
constexpr std::size_t page_changes_max = 200;           // keys of one commit
constexpr std::size_t page_stores_size_max = 5'000'000; // bytes of all stores at the end, shared evenly

std::string shown_text_of(const trace_moment& m) {
  if (m.named && !m.named->empty()) return *m.named;
  if (m.text.size() <= page_text_size_max || m.what == "violation") return m.text;
  return printable(m.text, page_text_size_max / 4) + " (cut; " + size_text(m.text.size()) + " in all)";
}

std::span<const stored_change> shown_changes_of(const trace_moment& m) {
  return std::span{m.changes}.first(std::min(m.changes.size(), page_changes_max));
}

std::size_t shown_size_of(const trace_moment& m) {
  auto size = shown_text_of(m).size();
  for (const auto& [key, after, before] : shown_changes_of(m))
    size += key.size() + (before ? before->size() : 0) + (after ? after->size() : 0);
  return size;
}

/// Returns how many of the last moments fit on a page.
std::size_t fitting_moments(std::span<const trace_moment* const> moments) {
  std::size_t count = 0;
  for (std::size_t size = 0; count < std::min(moments.size(), page_moments_max) && size < page_texts_size_max; ++count)
    size += shown_size_of(*moments[moments.size() - 1 - count]);
  return count;
}

nlohmann::json json_of_moment(const trace_moment& m) {
  nlohmann::json shown{{"at_us", m.at_us}, {"what", m.what}, {"node", m.node},   {"text", shown_text_of(m)},
                       {"peer", m.peer},   {"key", m.key},   {"label", m.label}, {"own", m.is_own}};
  if (m.held_us) shown["held_us"] = *m.held_us;
  const auto or_null = [](const shared_text& text) { return text ? nlohmann::json(*text) : nlohmann::json{}; };
  for (const auto& [key, after, before] : shown_changes_of(m))
    shown["changes"].push_back(nlohmann::json::array({key, or_null(before), or_null(after)}));
  if (m.changes.size() > page_changes_max) shown["cut"] = m.changes.size() - page_changes_max;
  return shown;
}

/// Returns the stores as they were before the `later` moments. The page goes back from there.
nlohmann::json json_of_stores(shown_stores stores, std::span<const trace_moment* const> later) {
  for (auto m = later.rbegin(); m != later.rend(); ++m)
    for (auto change = (*m)->changes.rbegin(); change != (*m)->changes.rend(); ++change)
      stores[{(*m)->node, (*m)->key}].replace(change->key, change->before);
  auto list = nlohmann::json::array();
  for (const auto& [place, store] : stores) {
    auto values = nlohmann::json::array();
    std::size_t size = 0;
    for (const auto& [key, value] : store.values) {
      size += key.size() + value->size();
      if (size <= page_stores_size_max / stores.size()) values.push_back(nlohmann::json::array({key, *value}));
    }
    list.push_back({{"node", place.first},
                    {"key", place.second},
                    {"engine", store.engine},
                    {"cut", store.values.size() - values.size()}});
    list.back()["values"] = std::move(values);
  }
  return list;
}

/// The first file is the page, and the others are its scripts.
std::string page_with(const nlohmann::json& data) {
  const auto files = trace_page_files();
  std::string page{files.front().text}, scripts, escaped;
  for (const auto& file : std::span{files}.subspan(1)) scripts += file.text;
  for (const auto c : to_line(data)) c == '<' ? escaped += "\\u003c" : escaped += c; // no text can end its element
  const auto fill = [&page](std::string_view place, const std::string& text) {
    page.replace(page.find(place), place.size(), text);
  };
  fill("@SCRIPTS@", scripts);
  fill("@TRACE@", escaped);
  return page;
}

} // namespace

std::string event_key(const std::string& name, std::size_t earlier) {
  return "event " + name + ' ' + std::to_string(earlier);
}

std::string trace_page(const std::string& title, const std::vector<std::string>& nodes, const run_history& history) {
  std::vector<const trace_moment*> moments;
  std::set<std::tuple<std::int64_t, std::string_view, std::string_view>> evidence; // by time, node and key
  for (const auto& m : history.moments) {
    if (m.what == "evidence")
      evidence.emplace(m.at_us, m.node, m.key);
    else if (!m.what.starts_with("handle"))
      moments.push_back(&m);
  }
  std::ranges::stable_sort(moments, {}, &trace_moment::at_us);
  const auto violation = std::ranges::find(moments, "violation", &trace_moment::what);
  const auto end = violation == moments.end() ? violation : violation + 1;
  const auto left_out = end - moments.begin() - static_cast<std::ptrdiff_t>(fitting_moments({moments.begin(), end}));
  nlohmann::json data{{"title", title},
                      {"nodes", nodes},
                      {"problem", violation == moments.end() ? "" : (*violation)->text},
                      {"explanation", violation == moments.end() ? "" : (*violation)->explanation},
                      {"dropped", history.moments_dropped + static_cast<std::size_t>(left_out)},
                      {"moments", nlohmann::json::array()}};
  data["stores"] = json_of_stores(history.stores, {end, moments.end()});
  std::map<std::tuple<std::int64_t, std::string_view, std::string_view>, std::size_t> events; // by time, node and name
  const auto copies = match_copies(moments);
  std::unordered_map<const trace_moment*, std::size_t> rows; // of the messages that are sent on the page
  const auto row_of_sending = [&](const trace_moment* arrival) {
    const auto sent = copies.sent_as.find(arrival);
    return sent == copies.sent_as.end() ? rows.end() : rows.find(sent->second);
  };
  for (auto i = moments.begin() + left_out; i != end; ++i) {
    const auto& m = **i;
    data["moments"].push_back(json_of_moment(m));
    if (m.what == "sent") rows[&m] = data["moments"].size() - 1;
    if (copies.number.contains(&m)) data["moments"].back()["copy"] = copies.number.at(&m);
    if (const auto sent = row_of_sending(&m); sent != rows.end()) data["moments"].back()["sent_at"] = sent->second;
    const auto key = m.what == "event" ? event_key(m.label, events[{m.at_us, m.node, m.label}]++) : m.what;
    if (evidence.contains({m.at_us, m.node, key}) || (!m.key.empty() && evidence.contains({m.at_us, m.node, m.key})))
      data["moments"].back()["evidence"] = true;
  }
  for (auto i = end; i != moments.end(); ++i)
    if (const auto sent = row_of_sending(*i); sent != rows.end()) data["moments"][sent->second]["arrives_later"] = true;
  return page_with(data);
}

} // namespace hanse::app
