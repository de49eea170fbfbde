// What the topics give to a sync file, and take from one. See domain_news.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <array>
#include <sstream>

namespace hanse {

expected<unit> topic_shell::take_statements(const identity& author, const std::vector<bytes>& bodies) {
  for (const auto& body : bodies) {
    topics_effects out;
    const auto done = machine().receive(author, body, now(), out);
    perform(std::move(out));
    finish_burst();
    HANSE_CHECK(done);
  }
  return ok();
}

/// Without a cursor, it returns the cursor at the log's end, and then those before and after its holes, if it has any.
/// A second cursor, after a space, says where the events end.
expected<std::vector<bytes>> topic_shell::events_after(const identity& topic, const std::string& cursor) {
  HANSE_TRY(const auto* log, logs().touch_opened(topic, now()));
  if (cursor.empty()) {
    std::vector<bytes> held{to_bytes(to_string(log->log().tops()))};
    topic_cursor before{topic}, after{topic};
    for (const auto& hole : log->log().holes(now())) {
      before.marks.try_emplace(hole.range.chain, hole.range.first - 1);
      after.pass(hole.range.chain, hole.range.last);
    }
    if (!after.marks.empty()) held.insert(held.end(), {to_bytes(to_string(before)), to_bytes(to_string(after))});
    return held;
  }
  const auto space = cursor.find(' ');
  HANSE_TRY(auto at, parse_topic_cursor(cursor.substr(0, space)));
  std::optional<topic_cursor> until;
  if (space != std::string::npos) {
    HANSE_TRY(until, parse_topic_cursor(cursor.substr(space + 1)));
  }
  HANSE_TRY(auto items, log->sync_items_after(at, until));
  items.push_back(to_bytes(to_string(at)));
  return items;
}

caf::result<std::vector<bytes>> topic_shell::take_events(const identity& topic, const identity& author,
                                                         const std::vector<bytes>& items) {
  if (machine().is_removed(topic)) return std::vector<bytes>{internal::encode_array(0U, 0U, 0U)};
  const auto log = logs().touch_opened(topic, now());
  const auto count = log ? (*log)->take_from_file(author, items, now()) : log.error();
  if (!count) return to_caf(count.error());
  auto promise = self_->make_response_promise<std::vector<bytes>>();
  answer_when_committed(promise, internal::encode_array(count->first, count->second, 0U));
  return promise;
}

/// Each line has the cursors of `events_after` for one topic, with spaces between them. All records change in one
/// step, because each change makes the other members fetch all records of the domain.
expected<unit> topic_shell::take_holdings(const identity& author, const std::string& holdings) {
  std::istringstream lines{holdings};
  for (std::string line; std::getline(lines, line);) {
    std::array<topic_cursor, 3> cursors;
    std::istringstream words{line};
    std::string word;
    for (std::size_t i = 0; i < cursors.size() && words >> word; ++i) {
      HANSE_TRY(cursors.at(i), parse_topic_cursor(word));
    }
    const auto& [tops, before, after] = cursors;
    if (machine().is_removed(tops.topic)) continue;
    logs().note_sync_file(tops.topic, now());
    if (const auto log = logs().touch_opened(tops.topic, now())) (*log)->take_holdings(author, tops, before, after);
  }
  perform(logs_.take_effects());
  return ok();
}

/// Waits for the commit that is under way, and for the one after it, which has the events.
void topic_shell::answer_when_committed(caf::typed_response_promise<std::vector<bytes>> promise, const bytes& answer) {
  auto after_commit = [this, promise](auto then) mutable {
    flush();
    compat::request(self_, core_->store, caf::infinite, write_atom_v, std::vector<record>{})
        .then(std::move(then), [promise](const caf::error& why) mutable { promise.deliver(why); });
  };
  after_commit([second = after_commit, promise, answer]() mutable {
    second([promise, answer]() mutable { promise.deliver(std::vector<bytes>{answer}); });
  });
}

} // namespace hanse
