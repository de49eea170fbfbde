// The relay by which the laboratory reaches the control sockets of other machines.
#include "hanse/control/control_client.hpp"
#include "hanse/control/control_server.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "kit/temporary_directory.hpp"

#include <csignal>
#include <doctest/doctest.h>
#include <sys/socket.h>

namespace socket_relay_test {

using namespace hanse;
using namespace hanse::app;
using nlohmann::json;

TEST_CASE("a relay carries frames, also if they are large and full of line ends") {
  std::signal(SIGPIPE, SIG_IGN); // as the program does
  const hanse::test::temporary_directory dir;
  const auto data = json::binary(std::vector<std::uint8_t>(300'000, '\n'));
  control_backend backend;
  backend.commands["fetch"] = {[&](control_request&) { return json{{"data", data}}; }};
  std::filesystem::create_directories(dir / "far/a");
  const auto server = control_server::start(control_socket_of(dir / "far", "a"), backend);
  REQUIRE_MESSAGE(server, to_string(server.error()));

  int ends[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
  const task far_end{[&] { socket_relay::serve(dir / "far", unique_fd{::dup(ends[1])}, unique_fd{ends[1]}); }};
  const auto relay = socket_relay::listen({{"a", dir / "near/a.sock"}}, unique_fd{::dup(ends[0])}, unique_fd{ends[0]});
  REQUIRE(relay);

  const auto answer = ask_node(dir / "near/a.sock", {{"command", "fetch"}, {"data", data}}, std::chrono::seconds{60});
  REQUIRE(answer);
  CHECK((answer->at("data") == data));
}

} // namespace socket_relay_test
