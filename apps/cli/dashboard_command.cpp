// hanse dashboard: serves a page that shows what nodes do.
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/watch/dashboard.hpp"
#include "hanse/control/stop_signals.hpp"

namespace hanse::app {
namespace {

struct dashboard_options {
  std::string cluster;
  std::uint16_t port = 0;
};

void show_dashboard(command_context& c, const dashboard_options& o) {
  auto sockets = sockets_to_watch(c.places(), o.cluster);
  if (!sockets) return c.fail("watch", sockets.error());
  stop_signals signals;
  const auto watched = sockets->size();
  const auto served = serve_dashboard(*std::move(sockets), o.port);
  if (!served) return c.fail("serve the dashboard", served.error());
  c.print({{"url", served->url}, {"port", served->port}, {"nodes", watched}}, [&] {
    c.out << "dashboard  " << served->url << "\nIt shows " << watched << (watched == 1 ? " node" : " nodes")
          << " to whoever has this address, on this machine. Ctrl-C ends it." << std::endl;
  });
  signals.wait(stop_event{});
}

} // namespace

void add_dashboard_command(CLI::App& program, command_context& context) {
  auto [d, o] =
      add_command(program, context, "dashboard", "Watch nodes in a browser; only you can open the page", show_dashboard,
                  "Example:\n  hanse dashboard --socket a/data/control.sock --socket b/data/control.sock");
  d.add_option("--port", o.port, "The port of 127.0.0.1; 0 takes a free one")->capture_default_str();
  d.add_option("--cluster", o.cluster, "A directory with a directory for each node, as `cluster run --keep` leaves it")
      ->type_name("DIR");
}

} // namespace hanse::app
