#include "hanse/node/control_socket.hpp"

#include "hanse/control/requests/backups.hpp"
#include "hanse/node/runtime_backend.hpp"

namespace hanse {
namespace {

template <app::request_type Request>
void refuse_command(app::control_backend& backend, const std::string& why) {
  backend.commands[Request::info.command] = {[why](app::control_request&) -> app::control_result {
    return error{errc::bad_config, "this node runs inside a program, " + why};
  }};
}

} // namespace

expected<unit> open_control_socket(node& n, control_options options) {
  app::node_config config;
  config.data_dir = n.settings().data_dir;
  config.listen = n.settings().listen;
  config.limits = n.settings().limits;
  if (config.data_dir.empty())
    return error{errc::bad_config, "a node needs a directory for its sockets and the keys of its clients' engines; "
                                   "give it a data_dir"};
  config.data_dir = std::filesystem::absolute(config.data_dir); // clients run in other directories
  config.control = {.socket = options.socket.empty() ? config.data_path() / "control.sock" : absolute(options.socket),
                    .operators = std::move(options.operators),
                    .requires_secrets = options.requires_secrets};
  if (app::connect_local(config.data_path() / "client.sock"))
    return error{errc::already_exists, "this node's sockets are open; call open_control_socket only once"};
  const auto backend = std::make_shared<app::runtime_backend>(
      std::move(config), app::node_secrets{}, [on_stop = options.on_stop](const error&) { on_stop(); }, &n.system());
  refuse_command<app::reload_request>(*backend, "and has no configuration file; change that program");
  refuse_command<app::backup_request>(*backend, "and has no configuration file for a backup; stop the program, and "
                                                "copy the node's data_dir");
  if (!options.on_stop) {
    const std::string why = "which has not set control_options::on_stop; stop that program instead";
    refuse_command<app::shutdown_request>(*backend, why);
    refuse_command<app::drain_request>(*backend, why);
  }
  HANSE_CHECK(backend->start_engines(n));
  HANSE_CHECK(backend->open(n));
  n.keep_until_stop(backend);
  return ok();
}

} // namespace hanse
