// See anonymous_calls.hpp.
#include "hanse/actors/engine/handles/anonymous_calls.hpp"

#include "hanse/actors/base/locks.hpp"

namespace hanse::internal {
namespace {

/// The highest bit of a request's number. Actors and gateways count their requests from 1.
constexpr std::uint64_t anonymous_call_bit = (caf::message_id::request_id_mask >> 1) + 1;

struct {
  checked_mutex mutex;
  std::uint64_t last HANSE_GUARDED_BY(mutex) = anonymous_call_bit;
  std::map<std::pair<identity, identity>, std::uint64_t> numbers HANSE_GUARDED_BY(mutex); ///< of those in `recent`
  std::map<std::uint64_t, caller_info> recent HANSE_GUARDED_BY(mutex), earlier HANSE_GUARDED_BY(mutex);
} anonymous_signers;

} // namespace

caf::message_id anonymous_call_by(const caller_info& signer) {
  auto& known = anonymous_signers;
  const mutex_lock guard{known.mutex};
  if (known.recent.size() == anonymous_signers_max) {
    known.earlier = std::exchange(known.recent, {});
    known.numbers.clear();
  }
  auto& number = known.numbers[{signer.id, signer.node}];
  if (number == 0) known.recent.emplace(number = ++known.last, signer);
  return caf::make_message_id(number);
}

bool is_anonymous_call(caf::message_id id) noexcept {
  return (id.integer_value() & anonymous_call_bit) != 0;
}

caller_info signer_of_anonymous_call(caf::message_id id) {
  if (!is_anonymous_call(id)) return {};
  const mutex_lock guard{anonymous_signers.mutex};
  for (const auto* signers : {&anonymous_signers.recent, &anonymous_signers.earlier})
    if (const auto found = signers->find(id.request_id().integer_value()); found != signers->end())
      return found->second;
  return {};
}

} // namespace hanse::internal
