// See internal/log_budget.hpp.
#include "hanse/domains/history/internal/log_budget.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

namespace hanse::internal {

namespace {

/// The share is computed again when the total has moved by this part of the bound, because that sorts all logs.
constexpr std::uint64_t budget_steps = 64;

} // namespace

bool log_budget::note_size(const identity& topic, std::uint64_t size_bytes) {
  total_bytes_ += size_bytes - std::exchange(sizes_[topic], size_bytes);
  if (size_bytes == 0) sizes_.erase(topic);
  const auto [low, high] = std::minmax(total_bytes_, shared_at_bytes_);
  if (high - low <= bound_bytes_ / budget_steps) return false;
  shared_at_bytes_ = total_bytes_;
  const auto share_bytes = fair_share();
  return std::exchange(share_bytes_, share_bytes) != share_bytes;
}

/// Logs below the share keep what they have, and the others divide the rest evenly.
std::uint64_t log_budget::fair_share() const {
  auto sizes = sizes_ | std::views::values | std::ranges::to<std::vector>();
  std::ranges::sort(sizes);
  auto rest_bytes = bound_bytes_;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    if (const auto even_bytes = rest_bytes / (sizes.size() - i); sizes[i] > even_bytes) return even_bytes;
    rest_bytes -= sizes[i];
  }
  return bound_bytes_;
}

} // namespace hanse::internal
