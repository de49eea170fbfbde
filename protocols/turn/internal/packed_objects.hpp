// An object, or a message for one, on its way from one engine to another (key_moves.hpp).
#pragma once

#include "hanse/protocols/turn/internal/turn_objects.hpp"

namespace hanse::internal {

/// A message that one engine passes on to another. It keeps its sender, so that the next engine's rules can judge it.
/// It also keeps its destination, because the sender takes an answer only from that engine.
struct carried_message {
  inbound in;
  std::uint64_t number = 0;  ///< of a promise
  bool is_unawaited = false; ///< see kept_messages.hpp
};

struct packed_object {
  struct timer {
    std::string name;
    time_ms due_ms = 0;
    shared_bytes message;
  };

  std::uint64_t born = 0;
  bytes state = {};
  std::vector<timer> timers = {};
  std::vector<carried_message> promised = {}, waiting = {};
};

bytes encode(const carried_message& carried);
bytes encode(const packed_object& object);

/// Errors of these two: those of msgpack_reader and decode_envelope.
expected<carried_message> decode_carried_message(byte_view wire);
expected<packed_object> decode_packed_object(byte_view wire);

/// Takes objects out of the rows of an engine, and puts them in. All functions work in the open turn, also beyond the
/// quota, and can fail with the errors of the disk. Not thread-safe.
class object_packer {
public:
  object_packer(turn_rows& rows, engine_header& header, engine_state& state, turn_timers& timers, turn_objects& objects)
      : rows_(rows), header_(header), state_(state), timers_(timers), objects_(objects) {}

  expected<bool> has_workflow(std::string_view key) const;

  /// Changes nothing. Returns none if the object has more than about `size_max` bytes.
  expected<std::optional<packed_object>> pack(std::string_view key, std::size_t size_max) const;

  /// Erases an object that has no workflow, and tells nobody.
  expected<unit> erase(std::string_view key);

  /// The messages that have waited here for the object come after its own.
  expected<unit> unpack(std::string_view key, const packed_object& object);

private:
  expected<std::vector<carried_message>> take_waiting(std::string_view key);

  turn_rows& rows_;
  engine_header& header_;
  engine_state& state_;
  turn_timers& timers_;
  turn_objects& objects_;
};

} // namespace hanse::internal
