// A new subject needs a line here. test/users/reference.py fails if the node serves a request that this file lacks.
#include "hanse/control/requests/catalogue.hpp"

#include "hanse/control/requests/backups.hpp"
#include "hanse/control/requests/content.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/control/requests/lab.hpp"
#include "hanse/control/requests/messages.hpp"
#include "hanse/control/requests/moves.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/control/requests/values.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

json catalogue_entry(const char* subject, const request_description& request) {
  const auto& [command, sender, about] = request.info;
  json entry{{"command", command},
             {"subject", subject},
             {"audience", sender == audience::programs  ? "programs"
                          : sender == audience::scripts ? "scripts"
                                                        : "hanse"},
             {"about", about},
             {"arguments", request.arguments->describe()},
             {"reply", request.reply->describe()}};
  if (request.progress) entry["progress"] = request.progress->describe();
  return entry;
}

} // namespace

json request_catalogue() {
  const std::pair<const char*, std::vector<request_description>> subjects[] = {
      {"backups", backup_requests::descriptions()},   {"content", content_requests::descriptions()},
      {"domains", domain_requests::descriptions()},   {"engines", engine_requests::descriptions()},
      {"health", health_requests::descriptions()},    {"lab", lab_requests::descriptions()},
      {"messages", message_requests::descriptions()}, {"moves", move_requests::descriptions()},
      {"nodes", node_requests::descriptions()},       {"programs", program_requests::descriptions()},
      {"routes", route_requests::descriptions()},     {"topics", topic_requests::descriptions()},
      {"values", value_requests::descriptions()},
  };
  auto all = json::array();
  for (const auto& [subject, requests] : subjects)
    for (const auto& request : requests) all.push_back(catalogue_entry(subject, request));
  return all;
}

} // namespace hanse::app
