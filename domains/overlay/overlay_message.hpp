// Bodies of "hanse.overlay/1.0", and the signed bulletins in them. Layout: overlay_message.cpp.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

#include <variant>

namespace hanse {

inline constexpr std::size_t bulletin_roster_max = 160 * 1024; ///< bytes
inline constexpr std::size_t overlay_marks_max = 4096;         ///< in one message

/// A node that lists this protocol in its advert follows the overlays of its domains.
inline const protocol_id& overlay_protocol() {
  static const protocol_id p{"hanse.overlay", 1, 0};
  return p;
}

bool follows_overlays(const node_advert& advert);

/// A member says that it is online, and in which topics it takes part. Others pass this on, so it is signed.
struct bulletin {
  identity domain;
  identity member;
  std::uint64_t version = 0; ///< the time in ms, and above all earlier versions
  bytes roster;
  friend bool operator==(const bulletin&, const bulletin&) = default;
};

/// Preconditions: `key` is the member's, and the roster has at most bulletin_roster_max bytes.
bytes sign_bulletin(const bulletin& b, const key_pair& key);

/// Errors: those of msgpack_reader and of `verify`.
expected<bulletin> decode_bulletin(byte_view wire);

/// A status entry: what the sender knows about one member.
struct overlay_mark {
  identity member;
  std::uint64_t version = 0; ///< of its latest bulletin; 0: none
  bool is_away = false;      ///< a neighbour could not reach it after that bulletin
  bytes signed_bulletin = {};
};

/// Asks the receiver to compare. `is_chosen`: the sender has chosen the receiver as a neighbour.
struct overlay_hello {
  identity domain;
  bool is_chosen = false;
  digest state;
};

/// Marks without bulletins. Asks for what the receiver knows beyond them.
struct overlay_summary {
  identity domain;
  std::vector<overlay_mark> marks;
};

/// A gossip update, with the status entries that have changed or that the receiver lacks.
struct overlay_news {
  identity domain;
  std::vector<overlay_mark> marks;
};

/// Asks `member` to open a link to `caller`, which cannot dial it. A neighbour of the member passes this on.
struct overlay_dial_request {
  identity domain;
  identity member, caller;
};

using overlay_message = std::variant<overlay_hello, overlay_summary, overlay_news, overlay_dial_request>;

bytes encode(const overlay_message& message);

/// Does not verify bulletins. Errors: those of msgpack_reader, `bad_type`, `bad_version`, `bad_value`.
expected<overlay_message> decode_overlay_message(byte_view wire);

} // namespace hanse
