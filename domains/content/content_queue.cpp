#include "hanse/domains/content/content_queue.hpp"

#include <algorithm>

namespace hanse {

namespace {

// What is requested in advance. Less leaves a long line idle. More takes the exchange's room from other gets.
constexpr std::size_t queue_blocks_max = 1536, queue_bytes_max = 8 << 20;

constexpr std::size_t queue_ask_every = 16; // blocks of a long content that are read before more are requested

} // namespace

bool content_queue::has_room() const noexcept {
  return blocks_ahead_ < queue_blocks_max && bytes_ahead_ < queue_bytes_max;
}

expected<unit> content_queue::add(const eris_capability& content, std::uint64_t size_max, std::uint64_t ahead_bytes) {
  const auto block = bytes_of(content.block_size);
  const auto leaves = static_cast<std::size_t>(
      content.level == 0 ? 1 : std::min<std::uint64_t>(ahead_bytes / block + 1, content_get_config{}.window));
  items_.push_back({eris_decoder{content, {.ahead_max = leaves, .size_max = size_max}}, content.block_size, leaves});
  blocks_ahead_ += leaves;
  bytes_ahead_ += leaves * block;
  return ask_ahead(items_.back());
}

void content_queue::remove_first() {
  blocks_ahead_ -= items_.front().ahead;
  bytes_ahead_ -= items_.front().ahead * bytes_of(items_.front().block_size);
  items_.pop_front();
}

expected<unit> content_queue::ask(const digest& name, eris_block_size size) {
  if (asked_.contains(name)) return ok();
  HANSE_TRY(const auto is_here, exchange_.store().has(name));
  if (is_here) {
    ++progress_.blocks_local;
    return ok();
  }
  asked_.insert(name);
  (size == eris_block_size::small ? unsent_small_ : unsent_large_).push_back(name);
  return ok();
}

expected<unit> content_queue::ask_ahead(item& i) {
  const auto wanted = i.decoder.wanted();
  const auto* inner = i.decoder.inner();
  for (const auto leaves = wanted.size() - (inner ? 1 : 0); i.leaves_asked < leaves; ++i.leaves_asked)
    HANSE_CHECK(ask(wanted[i.leaves_asked], i.block_size));
  return inner && !std::exchange(i.is_inner_asked, true) ? ask(*inner, i.block_size) : ok();
}

/// Gives the decoder a block that it takes now. Returns its size, or 0 if it is not here.
expected<std::size_t> content_queue::provide(item& i, digest name, const eris_content_sink& sink) {
  if (asked_.contains(name)) return std::size_t{0};
  auto block = exchange_.take_recent(name);
  if (!block) {
    HANSE_TRY(block, exchange_.store().get(name));
  }
  if (!block) { // it was damaged, or has made room for others
    HANSE_CHECK(ask(name, i.block_size));
    return std::size_t{0};
  }
  const bool is_leaf = i.leaves_asked > 0 && *i.decoder.next() == name;
  HANSE_CHECK(i.decoder.provide(name, *block, sink, block_check::trusted));
  if (is_leaf)
    --i.leaves_asked;
  else
    i.is_inner_asked = false;
  const bool may_need_more = i.leaves_asked == 0 || i.leaves_asked + queue_ask_every <= i.ahead;
  if (!is_leaf || may_need_more) HANSE_CHECK(ask_ahead(i));
  return block->size();
}

expected<std::size_t> content_queue::read(const eris_content_sink& sink) {
  if (failed_) return *failed_;
  return provide(items_.front(), *items_.front().decoder.next(), sink);
}

expected<bool> content_queue::request(time_ms now, block_effects& out) {
  if (failed_) return *failed_;
  bool has_read = false;
  for (auto& i : items_) {
    const auto* inner = i.decoder.inner();
    if (!inner || !i.is_inner_asked || (i.leaves_asked > 0 && *i.decoder.next() == *inner)) continue;
    HANSE_TRY(const auto size, provide(i, *inner, {}));
    has_read |= size != 0;
  }
  for (auto* unsent : {&unsent_small_, &unsent_large_}) {
    std::erase_if(*unsent, [this](const digest& name) { return !asked_.contains(name); });
    if (unsent->empty()) continue;
    const auto wanted = unsent == &unsent_small_ ? exchange_.want_small(*unsent, providers_, now, out)
                                                 : exchange_.want(*unsent, providers_, now, out);
    if (wanted.code() == errc::queue_full) break; // the host calls again when the blocks of other gets arrive
    HANSE_CHECK(wanted);
    unsent->clear();
  }
  return has_read;
}

void content_queue::on(const block_arrived& e) {
  if (asked_.erase(e.name) == 0) return;
  ++progress_.blocks_fetched;
  auto& sources = progress_.sources;
  if (sources.size() < content_get::sources_max || sources.contains(e.from)) ++sources[e.from];
}

void content_queue::on(const block_missing& e) {
  if (asked_.erase(e.name) == 0) return;
  failed_ = e.refusal != errc::none ? e.refusal : error{errc::not_found, "nobody was found who has a block of it"};
}

void content_queue::cancel() {
  for (auto* unsent : {&unsent_small_, &unsent_large_})
    for (const auto& name : std::exchange(*unsent, {})) asked_.erase(name);
  for (const auto& name : std::exchange(asked_, {})) exchange_.unwant(name);
  failed_ = errc::cancelled;
}

} // namespace hanse
