#include "hanse/cli/http/http_command.hpp"

#include "hanse/cli/http/routes.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/descriptor_limit.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <charconv>
#include <fstream>
#include <ranges>

namespace hanse::app::ingress {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t http_connections_max = 1024;
constexpr std::size_t secret_size_min = 32;         ///< characters of a token that the operator has written
constexpr std::chrono::seconds predecessor_wait{3}; ///< for the node to end the engine of this command's last run

struct http_options {
  std::vector<std::string> engines, domains, topics, files;
  std::string listen = "127.0.0.1:8780", name = "http", directory, access_log;
  std::uint32_t timeout_s = 30;
};

bool is_plain_name(std::string_view name) {
  return !name.empty() && !name.starts_with('.') && std::ranges::all_of(name, [](char c) {
    return std::isalnum(c, std::locale::classic()) || c == '-' || c == '_' || c == '.';
  });
}

/// Reads each "[PATH=]TARGET", which for a domain ends with ":PROTOCOL".
expected<unit> add_names(std::vector<service_name>& to, const std::vector<std::string>& given, bool are_domains) {
  for (const auto& text : given) {
    const auto equals = text.find('=');
    service_name made{{}, equals == text.npos ? text : text.substr(equals + 1)};
    if (are_domains) {
      const auto colon = made.target.rfind(':');
      if (colon == text.npos || !parse_protocol_id(made.target.substr(colon + 1)))
        return error{errc::bad_value, "--domain " + text + " is not like recall:lots/1.0"};
      made.protocol = made.target.substr(colon + 1);
      made.target.resize(colon);
    }
    made.path = equals == text.npos ? made.target.substr(made.target.rfind('/') + 1) : text.substr(0, equals);
    if (made.target.empty() || !is_plain_name(made.path) || made.path == "topics" ||
        std::ranges::count(to, made.path, &service_name::path) != 0)
      return error{errc::bad_value,
                   text + " needs a path of its own, of letters and digits; write PATH=" + made.target};
    to.push_back(std::move(made));
  }
  return ok();
}

expected<http_settings> read_address(const std::string& text) {
  const auto colon = text.rfind(':');
  http_settings made{.host = text.substr(0, colon),
                     .advice = "choose another one with --listen",
                     .connections_max = http_connections_max};
  if (made.host.starts_with('[') && made.host.ends_with(']')) made.host = made.host.substr(1, made.host.size() - 2);
  const auto [end, why] = std::from_chars(text.data() + (colon + 1), text.data() + text.size(), made.port);
  if (colon == text.npos || made.host.empty() || why != std::errc{} || end != text.data() + text.size())
    return error{errc::bad_value, "--listen " + text + " is not like 127.0.0.1:8780"};
  return made;
}

/// Returns the secret in `file`, and draws one if there is no such file.
expected<std::string> secret_in(const fs::path& file) {
  std::error_code ignored;
  if (!fs::exists(file, ignored)) {
    bytes drawn(32);
    system_random{}.fill(drawn);
    HANSE_CHECK(write_new_file(file, to_hex(drawn) + '\n', 0600));
  }
  HANSE_TRY(auto text, read_text_file(file, 1024));
  if ((fs::status(file, ignored).permissions() & (fs::perms::group_all | fs::perms::others_all)) != fs::perms::none)
    return error{errc::bad_permissions, "other users can read " + file.string() + "; run chmod 600 on it"};
  text.erase(text.find_last_not_of(" \r\n") + 1);
  if (text.size() < secret_size_min)
    return error{errc::bad_config, file.string() + " has fewer than " + std::to_string(secret_size_min) +
                                       " characters; delete it to get a new one"};
  return text;
}

/// The control socket would give the owner's rights, so only its directory is used.
fs::path client_socket_of(const command_context& c) {
  if (const auto* named = std::getenv("HANSE_CLIENT_SOCKET"); named && *named && c.sockets.empty()) return named;
  return c.socket().parent_path() / "client.sock";
}

expected<identity> await_engine(node_link& node) {
  for (const auto deadline = steady_now() + predecessor_wait;;
       std::this_thread::sleep_for(std::chrono::milliseconds{50})) {
    auto caller = node.caller();
    if (caller.code() != errc::already_exists) return caller;
    if (steady_now() > deadline) return error{caller.code(), caller.error().detail + "; choose another --name"};
  }
}

/// Hides each segment that is long enough for a token or a capability, which a client may put there by mistake.
std::string without_secrets(std::string_view path) {
  const auto shown = [](auto segment) { return segment.size() < secret_size_min ? std::string_view{segment} : "…"; };
  return {std::from_range, path | std::views::split('/') | std::views::transform(shown) | std::views::join_with('/')};
}

/// A line has neither headers nor the query, so no token reaches the log. The command reopens the log once a second,
/// so that an operator can rotate the log by renaming it.
expected<unit> add_access_log(http_handlers& handlers, const std::string& path) {
  const auto file = std::make_shared<std::ofstream>(path, std::ios::app);
  if (!*file) return io_failure(path, errno);
  handlers.on_answer = [file, path, opened_s = time_ms{0}](const http_request& request, int status,
                                                           std::chrono::microseconds took) mutable {
    if (const auto now_s = wall_clock_ms() / 1000; std::exchange(opened_s, now_s) != now_s)
      *file = std::ofstream{path, std::ios::app};
    const nlohmann::json line{{"time_ms", wall_clock_ms()},
                              {"method", request.method},
                              {"path", without_secrets(request.path())},
                              {"status", status},
                              {"took_us", took.count()}};
    if (!(*file << to_line(line) + '\n' << std::flush)) std::perror("hanse: cannot write the access log");
  };
  return ok();
}

/// Runs as the first fiber of a loop.
expected<unit> serve_until(const stop_event& stop, command_context& c, const http_options& o,
                           const http_settings& address, route_settings settings) {
  const auto directory =
      o.directory.empty() ? default_node_directory().parent_path() / "hanse-http" : fs::path{o.directory};
  std::error_code ignored; // the next step reports it
  fs::create_directories(directory.parent_path(), ignored);
  HANSE_CHECK(make_private_directory(directory));
  const auto token_file = directory / (o.name + ".token");
  HANSE_TRY(settings.token, secret_in(token_file));
  HANSE_TRY(const auto secret, secret_in(directory / (o.name + ".secret")));

  raise_descriptor_limit();
  node_link node{client_socket_of(c), o.name, secret};
  HANSE_TRY(const auto caller, await_engine(node));
  auto handlers = make_routes(node, std::move(settings));
  if (!o.access_log.empty()) HANSE_CHECK(add_access_log(handlers, o.access_log));
  HANSE_TRY(const auto server, listen_for_http(address, std::move(handlers)));
  if (!address.host.starts_with("127.") && address.host != "::1" && address.host != "localhost")
    c.err << "hanse: warning: the token and all calls cross the network unencrypted; put a proxy with TLS in front\n";
  const auto url = "http://" + o.listen.substr(0, o.listen.rfind(':') + 1) + std::to_string(server->port);
  c.print({{"url", url}, {"token_file", token_file.string()}, {"identity", to_string(caller)}}, [&] {
    c.out << "url       " << url << "\nopenapi   " << url << "/openapi.json\ntoken in  " << token_file.string()
          << "\ncalls as  " << to_string(caller) << '\n';
  });
  c.out.flush();
  while (!stop.is_set()) fiber_loop::current()->pause();
  return ok();
}

/// The loop has a thread of its own, because each fiber would keep the signals blocked.
expected<unit> run_until_signal(const std::function<expected<unit>(const stop_event&)>& serve) {
  HANSE_TRY(const auto loop, fiber_loop::create());
  stop_signals signals;
  stop_event stop;
  auto served = ok();
  std::thread serving{[&] {
    loop->run([&] { served = serve(stop); });
    stop.set();
  }};
  signals.wait(stop);
  signals.unblock(); // a second signal does not wait for the open calls
  stop.set();
  loop->wake_all();
  serving.join();
  return served;
}

void serve_http(command_context& c, const http_options& o) {
  route_settings settings{{}, {}, std::chrono::seconds{o.timeout_s}};
  for (const auto& added :
       {add_names(settings.services, o.engines, false), add_names(settings.services, o.domains, true),
        add_names(settings.topics, o.topics, false), add_names(settings.file_domains, o.files, false)})
    if (!added) return c.usage_error(added.error().detail);
  if (settings.services.empty() && settings.topics.empty() && o.files.empty())
    return c.usage_error("name an engine, a --domain, a --topic or --files");
  if (!o.files.empty() && std::ranges::contains(settings.services, "files", &service_name::path))
    return c.usage_error("--files takes the path /files; give that engine or domain another one with PATH=");
  if (!is_plain_name(o.name)) return c.usage_error("--name may have only letters, digits, '-', '_' and '.'");
  if (!c.nodes.empty()) return c.usage_error("this command needs a node on this machine, so it takes no --node");
  const auto address = read_address(o.listen);
  if (!address) return c.usage_error(address.error().detail);
  const auto served =
      run_until_signal([&](const stop_event& stop) { return serve_until(stop, c, o, *address, settings); });
  if (!served) c.fail("serve HTTP", served.error());
}

} // namespace
} // namespace hanse::app::ingress

namespace hanse::app {

void add_http_command(CLI::App& program, command_context& context) {
  auto [http, o] = add_command(program, context, "http", "Let any program use engines, topics and files over HTTP",
                               ingress::serve_http, "Example:\n  hanse http lots --topic recalls");
  http.add_option("ENGINE", o.engines,
                  "An engine to serve: NAME, NODE/NAME or an identity; PATH=ENGINE chooses its path");
  http.add_option("--domain", o.domains, "Serve the engines of a domain that speak a protocol, as in recall:lots/1.0")
      ->type_name("DOMAIN:PROTOCOL")
      ->allow_extra_args(false);
  http.add_option("--topic", o.topics, "Serve a topic as server-sent events")
      ->type_name("TOPIC")
      ->allow_extra_args(false);
  http.add_option("--files", o.files, "Let clients put and fetch files in a domain")
      ->type_name("DOMAIN")
      ->allow_extra_args(false);
  http.add_option("--listen", o.listen, "Where to listen; the port 0 takes a free one")
      ->type_name("HOST:PORT")
      ->capture_default_str();
  http.add_option("--name", o.name, "The name of the engine that makes the calls, which decides its identity")
      ->capture_default_str();
  http.add_option("--directory", o.directory, "Where the token is kept; by default ~/.config/hanse-http")
      ->type_name("DIR");
  http.add_option("--access-log", o.access_log, "Append a line of JSON for each request")->type_name("FILE");
  http.add_option("--timeout", o.timeout_s, "How many seconds a call waits for its answer")
      ->check(CLI::Range(1, 3600))
      ->capture_default_str();
}

} // namespace hanse::app
