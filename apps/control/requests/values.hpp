// The requests about the values that all members of a domain see.
#pragma once

#include "hanse/control/requests/request.hpp"

namespace hanse::app {

/// Says that a request domain_… has done what its name says.
struct domain_done {
  identity domain = {};
  std::string done = {};

  void fields(field_list& f) {
    f("domain", domain);
    f("done", done, "the end of the request's name");
  }
};

struct domain_keys_request {
  static constexpr request_info info{"domain_keys", audience::programs, "Lists the keys of a domain's values."};
  std::string domain = {}, prefix = {}, after = {};
  std::uint32_t count = 1024;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("prefix", prefix);
    f("after", after, "the key after which the list starts");
    f("count", count).range(1, 1024);
  }

  struct reply {
    identity domain = {};
    std::vector<std::string> keys = {};
    bool more = false;

    void fields(field_list& f) {
      f("domain", domain);
      f("keys", keys, "in ascending order");
      f("more", more, "true if further keys follow");
    }
  };
};

using value_requests = request_list<domain_keys_request>;

} // namespace hanse::app
