// Reads and makes the messages with which two actors open and end a stream. CAF has them from 0.19 on.
#pragma once

#include "hanse/actors/caf_private/actor_access.hpp"

#include <caf/system_messages.hpp>

#include <cstdint>

namespace hanse::compat {

/// What a message does to a stream. The reader and the source each have a number of their own for it.
struct stream_step {
  enum class kind : std::uint8_t {
    none,
    opens,   ///< from the reader
    accepts, ///< from the source
    carries, ///< from the source: items
    ends,    ///< from the source: all items have been sent
    aborts,  ///< from the source
    steers,  ///< from the reader, which demands items or cancels
  };
  kind what = kind::none;
  std::uint64_t reader_flow = 0;
  std::uint64_t source_flow = 0; ///< only if it `accepts`

  bool is_from_source() const noexcept { return what >= kind::accepts && what <= kind::aborts; }
};

inline stream_step stream_step_of([[maybe_unused]] const caf::message& content) {
#if __has_include(<caf/typed_stream.hpp>)
  if (content.size() != 1) return {};
  switch (content.type_at(0)) {
  case caf::type_id_v<caf::stream_open_msg>:
    return {stream_step::kind::opens, content.get_as<caf::stream_open_msg>(0).sink_flow_id};
  case caf::type_id_v<caf::stream_ack_msg>: {
    const auto& ack = content.get_as<caf::stream_ack_msg>(0);
    return {stream_step::kind::accepts, ack.sink_flow_id, ack.source_flow_id};
  }
  case caf::type_id_v<caf::stream_close_msg>:
    return {stream_step::kind::ends, content.get_as<caf::stream_close_msg>(0).sink_flow_id};
  case caf::type_id_v<caf::stream_abort_msg>:
    return {stream_step::kind::aborts, content.get_as<caf::stream_abort_msg>(0).sink_flow_id};
  case caf::type_id_v<caf::stream_batch_msg>:
    return {stream_step::kind::carries, content.get_as<caf::stream_batch_msg>(0).sink_flow_id};
  case caf::type_id_v<caf::stream_demand_msg>:
  case caf::type_id_v<caf::stream_cancel_msg>:
    return {stream_step::kind::steers};
  default:
    break;
  }
#endif
  return {};
}

/// Returns the message that ends a stream at the actor that has sent `step`.
inline caf::message end_of_stream([[maybe_unused]] const stream_step& step, [[maybe_unused]] const caf::error& why) {
#if __has_include(<caf/typed_stream.hpp>)
  if (step.what == stream_step::kind::opens) return caf::make_message(caf::stream_abort_msg{step.reader_flow, why});
  return caf::make_message(caf::stream_cancel_msg{step.source_flow});
#else
  return {};
#endif
}

} // namespace hanse::compat
