// Finds a scenario's own work in the messages of Hanse's protocols, so that the picture of a run shows it by default.
#pragma once

#include "hanse/lab/world/recorder/named_values.hpp"

namespace hanse::test {

/// Returns a message of the workload in words, such as "message 17 (64 B)".
std::string workload_in_words(byte_view arguments, bool is_answer);

/// Returns the published events in the body of a message between topics, such as "event 3 of @node1 in #news". It is
/// empty if the message only announces, acknowledges or asks for events.
std::string events_in_words(byte_view body, const known_names& known);

} // namespace hanse::test
