// Reads many contents one after the other, while the blocks of the next ones are fetched. So small files share their
// round trips and messages.
#pragma once

#include "hanse/domains/content/content_transfer.hpp"

namespace hanse {

class content_queue {
public:
  /// Both must outlive it. It counts blocks and their sources in `progress`.
  content_queue(storage_protocol& exchange, std::vector<identity> providers, content_progress& progress)
      : exchange_(exchange), providers_(std::move(providers)), progress_(progress) {}

  bool empty() const noexcept { return items_.empty(); }
  bool has_room() const noexcept;

  /// Appends a content of at most `size_max` bytes. It requests up to `ahead_bytes` of it in advance.
  expected<unit> add(const eris_capability& content, std::uint64_t size_max, std::uint64_t ahead_bytes);

  /// Gives the next block of the first content to `sink`, and returns its size, or 0 if it is not here yet. Errors:
  /// those of content_get::pump.
  expected<std::size_t> read(const eris_content_sink& sink);

  bool is_first_done() const noexcept { return items_.front().decoder.done(); }
  void remove_first();

  /// Requests the blocks that the contents need next. Returns true if it has read an inner block on the way, so that
  /// `read` may go on.
  expected<bool> request(time_ms now, block_effects& out);

  /// As in content_get.
  void on(const block_arrived& e);
  void on(const block_missing& e);
  void cancel();

private:
  struct item {
    eris_decoder decoder;
    eris_block_size block_size;
    std::size_t ahead;            ///< blocks
    std::size_t leaves_asked = 0; ///< at the front of the decoder's `wanted`
    bool is_inner_asked = false;
  };

  expected<unit> ask(const digest& name, eris_block_size size);
  expected<unit> ask_ahead(item& i);
  expected<std::size_t> provide(item& i, digest name, const eris_content_sink& sink);

  storage_protocol& exchange_;
  std::vector<identity> providers_;
  content_progress& progress_;
  std::deque<item> items_;
  std::size_t blocks_ahead_ = 0, bytes_ahead_ = 0;  ///< of all items
  std::unordered_set<digest> asked_;                ///< needed, and not here yet
  std::vector<digest> unsent_small_, unsent_large_; ///< those of them that the exchange does not know yet
  std::optional<error> failed_;
};

} // namespace hanse
