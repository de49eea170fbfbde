// Counts the bytes that a node spends on adverts, so that experiments can tell them from those of the work.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/transport/link/framing.hpp"

#include <atomic>
#include <set>

namespace hanse::app {

class advert_meter final : public node_observer {
public:
  /// Returns the bytes so far, with their frames and records. Thread-safe.
  std::uint64_t sent_bytes() const noexcept { return sent_bytes_; }

  using node_observer::performs;

  /// The adverts of one step for one link share a frame.
  void performs(const router&, const router_effects& effects) override {
    std::set<const void*> links;
    for (const auto& news : effects.adverts) {
      std::uint64_t size = 0;
      for (const auto& wire : news.wires) size += encode_adverts({&wire, 1}).size() - list_header_size;
      sent_bytes_ += size * news.links.size();
      for (const auto& link : news.links) links.insert(link.id());
    }
    sent_bytes_ += links.size() * (list_header_size + frame_header_size + record_overhead);
  }

private:
  static constexpr std::size_t list_header_size = 1; ///< of a short array in MessagePack
  static constexpr std::size_t record_overhead = 22; ///< of TLS 1.3: a header, the type of content, and a tag

  std::atomic<std::uint64_t> sent_bytes_ = 0;
};

} // namespace hanse::app
