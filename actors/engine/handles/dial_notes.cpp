// See dial_notes.hpp.
#include "hanse/actors/engine/handles/dial_notes.hpp"

#include "hanse/actors/base/errors.hpp"

namespace hanse::internal {

void dial_notes::begin(const identity& engine, const identity& node) {
  const mutex_lock guard{mutex_};
  hosts_[engine] = node;
  failures_.try_emplace(node);
}

void dial_notes::end(const identity& node) {
  const mutex_lock guard{mutex_};
  if (failures_.erase(node) > 0) std::erase_if(hosts_, [&node](const auto& host) { return host.second == node; });
}

bool dial_notes::note_failure(const identity& node, const std::string& address, const error& why) {
  const mutex_lock guard{mutex_};
  const auto known = failures_.find(node);
  return known != failures_.end() &&
         std::exchange(known->second, "cannot connect to " + address + ": " + to_string(why)).empty();
}

caf::error dial_notes::explain(const identity& engine, caf::error why) {
  if (why != errc::no_route && why != errc::no_address && why != errc::unreachable) return why;
  const mutex_lock guard{mutex_};
  const auto host = hosts_.find(engine);
  if (host == hosts_.end() || failures_.at(host->second).empty()) return why;
  return to_caf(error{static_cast<errc>(why.code()), failures_.at(host->second)});
}

void dial_notes::note_unnamed(const identity& node) {
  const mutex_lock guard{mutex_};
  unnamed_.insert(node);
}

bool dial_notes::is_unnamed(const identity& node) {
  const mutex_lock guard{mutex_};
  return unnamed_.contains(node);
}

} // namespace hanse::internal
