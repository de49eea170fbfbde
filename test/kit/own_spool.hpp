// The real spool under another scheme, for `node_options::transports`. Tests use it to set options that a node does not
// offer, and to run the spool in a simulation, which replaces spool:// by a stand-in.
#pragma once

#include "hanse/actors/carriers/spool_shell.hpp"

namespace hanse::test {

class own_spool final : public spool_shell {
public:
  using spool_shell::spool_shell;

  transport_traits traits() const override {
    auto own = spool_traits;
    own.scheme = "folder";
    own.needs_machine = own.may_block = false;
    return own;
  }
};

} // namespace hanse::test
