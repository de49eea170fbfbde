// A plain engine in a program: its calls and answers travel as lines, in both directions at any time.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/node/clients/program_engine.hpp"

namespace hanse::app {

/// `lasts`: the program's next run has the same identity.
std::shared_ptr<program_engine> make_plain_engine(const node_parts& n, std::shared_ptr<program_port> port,
                                                  bool as_msgpack, bool lasts);

} // namespace hanse::app
