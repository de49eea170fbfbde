// What a program learns about the node of a caller or a publisher.
#pragma once

#include "hanse/control/requests/request.hpp"

namespace hanse::app {

/// A domain of the program's node, and what the sender's node is in it.
struct domain_of_origin {
  identity domain = {};
  std::string name = {};
  std::optional<std::string> member = {};
  std::optional<std::uint32_t> level = {};

  void fields(field_list& f) {
    f("domain", domain);
    f("name", name);
    f("member", member, "the name of the sender's node; missing if it is no member");
    f("level", level);
  }
};

struct sender_origin {
  std::optional<identity> node = {};
  std::vector<domain_of_origin> domains = {};

  void fields(field_list& f) {
    f("node", node, "missing for an event of an engine that several nodes claim to host");
    f("domains", domains);
  }
};

} // namespace hanse::app
