// An engine or a domain that the operator has named: where its calls go, and what its handlers are.
#pragma once

#include "hanse/cli/contracts/interface.hpp"
#include "hanse/cli/http/node_link.hpp"
#include "hanse/control/tasks/tasks.hpp"

namespace hanse::app::ingress {

using namespace contract;

struct service_name {
  std::string path;          ///< the first segment of its URLs
  std::string target;        ///< an engine as NAME, NODE/NAME or an identity; or a domain
  std::string protocol = {}; ///< only for a domain
};

/// The engines, topics and domains that the command line names.
struct served_names {
  std::vector<service_name> services, topics, file_domains;
};

struct found_service {
  std::string to, protocol, description;
  interface engine;
  steady_time asked_at;
};

class service {
public:
  service(service_name given, node_link& node) : name(std::move(given)), node_(node) {}

  const service_name name;

  /// Returns what was found within the last seconds. While one fiber looks again, the others get the earlier result.
  expected<std::shared_ptr<const found_service>> recent();

  /// Returns what a search has found that began after `since`. Errors: `engine_down`, and those of a call.
  expected<std::shared_ptr<const found_service>> fresh(steady_time since);

private:
  node_link& node_;
  fiber_mutex searching_;
  expected<std::shared_ptr<const found_service>> last_ = errc::engine_down;
  steady_time searched_at_ = steady_time::min();
};

} // namespace hanse::app::ingress
