// What an engine_context keeps of its engine's options.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/routing/engine_access.hpp"

namespace hanse {

struct engine_context::profile {
  std::string name;
  std::shared_ptr<const internal::peer_list> peers;
  key_pair key;
  access_rules rules;
  std::vector<identity> serves;
  engine_interface interface;
};

} // namespace hanse
