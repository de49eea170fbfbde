#include "hanse/transport/link/link_debt.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t turn_bytes_min = 4096;
constexpr std::size_t turn_payloads = 8; ///< larger: other links wait longer; smaller: more system calls
constexpr std::uint32_t tiny_block_cost_ms = 2;

} // namespace

std::uint32_t tiny_blocks_cost_ms(std::uint64_t blocks, std::size_t size) {
  return static_cast<std::uint32_t>(blocks - std::min<std::uint64_t>(blocks, size / 1024)) * tiny_block_cost_ms;
}

void link_debt::add(std::uint64_t cost_ms, time_ms now) {
  paid_at_ = std::max(paid_at_, now) + cost_ms;
}

time_ms link_debt::pause_ms(time_ms now) const {
  return paid_at_ - std::min(paid_at_, now + link_allowance_ms);
}

std::size_t link_debt::read_max(time_ms now) const {
  return paid_at_ > now + link_allowance_ms - first_allowance_ms / 2 ? turn_bytes_min
                                                                     : std::max(read_size_, turn_bytes_min);
}

void link_debt::note_read(std::size_t size, std::size_t payloads) {
  read_size_ = payloads > turn_payloads ? size / payloads * turn_payloads : std::max(read_size_, 2 * size);
}

} // namespace hanse
