// What a node answers to health checks.
#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/actors/system_config.hpp"
#include "hanse/node/http/http_client.hpp"
#include "hanse/node/life/runtime_health.hpp"

#include <caf/actor_system.hpp>
#include <doctest/doctest.h>

namespace health_test {

using namespace hanse;

TEST_CASE("a node that is asked to stop stays healthy, and one that has failed is neither healthy nor ready") {
  system_config<> config;
  caf::actor_system system{config};
  app::node_life life{[](const error&) {}};
  life.set_ready(true);
  app::node_config settings;
  auto& metrics = settings.metrics;
  metrics.port = local_port(listen_tcp("127.0.0.1", 0).value());
  app::control_backend node;
  app::recent_findings findings{node};
  const app::mirror_status mirror{};
  const auto server = app::serve_health(settings, system, life, findings, mirror);
  REQUIRE(server);
  const auto status_of = [&metrics](const char* path) {
    const auto answer = app::http_client{"http://127.0.0.1:" + std::to_string(metrics.port)}.send(
        {"GET", path}, std::chrono::seconds{30});
    return answer ? answer->status : 0;
  };
  life.request_end();
  CHECK(status_of("/healthz") == 200);
  life.request_end({errc::internal, "an exception has ended the router"});
  CHECK(status_of("/healthz") == 503);
  CHECK(status_of("/readyz") == 503);
}

} // namespace health_test
