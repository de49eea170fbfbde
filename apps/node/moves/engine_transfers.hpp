// The data of the moves under way, which passes the control socket in numbered parts.
#pragma once

#include "hanse/node/hosting/engine_folder.hpp"
#include "hanse/node/moves/engine_data_stream.hpp"

namespace hanse::app {

/// At most one stream for each engine. `Stream` is engine_data_reader or engine_data_writer.
template <class Stream>
class engine_transfers {
public:
  /// Returns the stream of a move. Part 0 begins it anew. Error: `stale` if this is not the next part of that move.
  expected<Stream*> stream_for_part(node& host, const engine_record& e, streamed_rows kind, std::uint64_t part) {
    if (part == 0) transfers_.insert_or_assign(e.id, transfer{{host, e.id, e.version, kind}, e.version});
    const auto found = transfers_.find(e.id);
    if (found == transfers_.end() || found->second.version != e.version || found->second.next_part != part)
      return error{errc::stale, "the move of " + e.name + " was interrupted; move it again"};
    ++found->second.next_part;
    return &found->second.stream;
  }

  /// Returns the stream of a move, or null if none has begun.
  const Stream* find(const engine_record& e) const {
    const auto found = transfers_.find(e.id);
    return found == transfers_.end() || found->second.version != e.version ? nullptr : &found->second.stream;
  }

  void erase(const identity& engine) { transfers_.erase(engine); }

private:
  struct transfer {
    Stream stream;
    std::uint64_t version = 0, next_part = 0;
  };
  std::map<identity, transfer> transfers_;
};

} // namespace hanse::app
