// See outcomes.hpp and outcome_notes.hpp.
#include "hanse/actors/caf_private/internal/hidden_fields.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

namespace hanse::internal {

void outcome_notes::add(caf::actor_id asked, const caf::error& why, request_outcome outcome) {
  constexpr std::size_t unswept_notes_min = 256;
  if (!why || why.context().empty()) return;
  const mutex_lock guard{mutex_};
  if (notes_.size() >= sweep_at_) {
    std::erase_if(notes_, [](const auto& noted) { return compat::is_last_copy(noted.second.context); });
    sweep_at_ = 2 * notes_.size() + unswept_notes_min;
  }
  notes_.insert_or_assign({compat::content_address(why.context()), asked}, note{why.context(), outcome});
}

std::optional<request_outcome> outcome_notes::find(caf::actor_id asked, const caf::error& why) {
  const mutex_lock guard{mutex_};
  const auto found = notes_.find({compat::content_address(why.context()), asked});
  return found == notes_.end() ? std::nullopt : std::optional{found->second.outcome};
}

/// An error that no node has noted comes from a handler or from CAF.
request_outcome outcome_of_request(const caf::strong_actor_ptr& asked, const caf::error& why) {
  if (!why) return request_outcome::answered;
  if (auto* remote = remote_actor::of(asked))
    if (const auto noted = remote->context().outcomes.find(asked->id(), why)) return *noted;
  const bool is_of_caf = why == caf::sec::request_timeout || why == caf::sec::request_receiver_down ||
                         why == caf::sec::broken_promise || why.category() == caf::type_id_v<caf::exit_reason>;
  return is_of_caf ? request_outcome::in_doubt : request_outcome::failed;
}

} // namespace hanse::internal
