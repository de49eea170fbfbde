// What faulty replicas tell the recorder of a run's picture.
#pragma once

#include "hanse/lab/picture/run_picture.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::test {

/// Where a message comes from.
struct message_origin {
  sim::moment_number cause = 0;
  sim::moment_number first_copy = 0; ///< if a durable engine sends it again
};

class fault_recorder {
public:
  virtual ~fault_recorder() = default;

  sim::run_picture picture;

  /// A fault that holds, changes or loses a message before its router has it calls these in their order.
  virtual message_origin take(const std::string& node, const envelope& message) = 0;
  virtual sim::moment_number show(const message_origin& from, const std::string& node, const std::string& peer,
                                  const envelope& message, std::string note) = 0;
  virtual void hand_to_router(sim::moment_number sent, const envelope& message) = 0;
};

} // namespace hanse::test
