#include "hanse/lab/checks/testimony.hpp"

#include <set>

namespace hanse::sim {
namespace {

/// Something that one node has done, and that the testimony of another can refer to.
using deed = std::tuple<testimony::kind, std::uint64_t, std::uint32_t, bool>;

std::optional<deed> deed_of(std::uint32_t node, const testimony& t) {
  using enum testimony::kind;
  if (t.what == sent || t.what == handled) return deed{t.what, t.number, 0, false};
  if (t.what == learned && t.peer == node) return deed{learned, t.number, node, t.flag};
  return std::nullopt;
}

std::optional<deed> cause_of(std::uint32_t node, const testimony& t) {
  using enum testimony::kind;
  const auto code = static_cast<errc>(t.value);
  if (t.what == delivered) return deed{sent, t.number, 0, false};
  if (t.what == ended && (code == errc::none || code == work_error)) return deed{handled, t.number, 0, false};
  if (t.what == learned && t.peer != node) return deed{learned, t.number, t.peer, t.flag};
  return std::nullopt;
}

} // namespace

outcome outcome_for(errc code) {
  if (code == errc::none) return outcome::confirmed;
  if (code == errc::queue_full || code == errc::table_full) return outcome::refused;
  return code == errc::in_doubt || code == work_error ? outcome::failed : outcome::failed_final;
}

bool tell(checker& judge, std::uint32_t node, const testimony& t) {
  using enum testimony::kind;
  const auto code = static_cast<errc>(t.value);
  switch (t.what) {
  case started:
    judge.crashed(node);
    break;
  case sent:
    judge.sent(t.number, node, t.peer, t.flag, t.value);
    break;
  case delivered:
    return judge.delivered(t.number, t.peer, node, t.value);
  case handled:
    if (t.number != 0) judge.handled(t.number, static_cast<int>(code));
    break;
  case ended:
    judge.ended(t.number, outcome_for(code), code == work_error ? std::optional{static_cast<int>(code)} : std::nullopt);
    if (t.flag && code != errc::none)
      judge.violate(invariant::converges, "message #" + std::to_string(t.number) +
                                              ", sent when all was well, failed: " + std::string{to_string(code)});
    break;
  case learned:
    if (t.peer == node) judge.signed_version(node, t.flag, t.number);
    judge.knows(node, t.peer, t.flag, t.number);
    break;
  case accused:
    judge.accused(node, t.peer);
    break;
  case exceeded:
    judge.size(t.text, t.number, t.value);
    break;
  case hit:
  case saw_round: // these are for the report
    break;
  }
  return true;
}

void hear(checker& judge, const std::vector<std::vector<testimony>>& by_node) {
  using enum testimony::kind;
  std::set<deed> unheard;
  for (std::uint32_t node = 0; node < by_node.size(); ++node)
    for (const auto& t : by_node[node])
      if (const auto done = deed_of(node, t)) // a liar may learn its own false advert from others
        if (t.what != learned || !judge.is_exempt(node)) unheard.insert(*done);

  std::unordered_map<std::uint64_t, std::uint64_t> numbers; // the judge counts messages from 1
  std::vector<std::size_t> next(by_node.size());
  const auto hear_next = [&](std::uint32_t node) {
    if (next[node] == by_node[node].size()) return false;
    auto t = by_node[node][next[node]];
    if (const auto cause = cause_of(node, t); cause && unheard.contains(*cause)) return false;
    if (const auto done = deed_of(node, t)) unheard.erase(*done);
    if (t.what == sent) numbers.emplace(t.number, numbers.size() + 1);
    if (t.what >= sent && t.what <= ended) t.number = numbers.contains(t.number) ? numbers[t.number] : 0;
    tell(judge, node, t);
    ++next[node];
    return true;
  };
  const auto hear_all = [&] {
    for (bool goes_on = true; std::exchange(goes_on, false);)
      for (std::uint32_t node = 0; node < by_node.size(); ++node)
        while (hear_next(node)) goes_on = true;
  };
  hear_all();
  unheard.clear(); // what is left came before its own cause, and the judge has to see that
  hear_all();
}

} // namespace hanse::sim
