// Arguments that are too large for one envelope travel ahead of their message, in pieces. The receiving node keeps the
// pieces within the sender's share until the message names them.
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse::internal {

inline constexpr std::size_t piece_size = 256 * 1024;  ///< larger: other messages of the same sender wait longer
inline constexpr std::size_t pieces_under_way_max = 8; ///< per message; fewer: slower over long distances
inline constexpr std::size_t kept_pieces_bytes_max = 256 * 1024 * 1024; ///< per node; one peer gets at most half
inline constexpr time_ms piece_patience_ms = 60'000; ///< how long pieces wait for the next one, or for their message

class handle_table;

/// Sends `arguments` with the source, destination and preferences of `like`. Then calls `done` with the name of the
/// transfer, in the router's thread.
void send_in_pieces(handle_table& table, const envelope& like, bytes arguments,
                    std::function<void(expected<reference>, compat::host_type*)> done, compat::host_type* host);

/// Thread-safe.
class piece_store {
public:
  /// Keeps the payload of a message of call_kind::piece. Errors: those of msgpack_reader, `queue_full`, `too_long`.
  expected<unit> put(const reference& transfer, byte_view payload, const identity& peer, time_ms now);

  /// Removes a transfer and returns its bytes. Errors: `not_found`.
  expected<bytes> take(const reference& transfer);

  /// Forgets transfers that were given up. Returns whether others remain.
  bool sweep(time_ms now);

private:
  struct kept_transfer {
    identity peer;
    std::map<std::uint64_t, bytes> pieces = {}; ///< by their number
    time_ms expires_ms = 0;
  };

  void give_back(const kept_transfer& t);

  std::mutex mutex_;
  std::map<reference, kept_transfer> transfers_;
  quota<> piece_shares_{kept_pieces_bytes_max};
};

} // namespace hanse::internal
