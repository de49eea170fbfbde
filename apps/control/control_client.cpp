// See control_client.hpp. The deadline covers connecting, writing and waiting together.
#include "hanse/control/control_client.hpp"

#include "hanse/control/requests/nodes.hpp"

#include <cstdlib>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

std::string environment(const char* name) {
  auto* value = std::getenv(name);
  return value ? value : "";
}

/// This program sends only commands and arguments that it knows, so a node that refuses one of them is older.
control_result with_age_explained(const nlohmann::json& request, control_result answer) {
  if (answer.code() != errc::bad_value) return answer;
  const auto older = [](const std::string& unknown) {
    return error{errc::unsupported_version,
                 "the node is older than this program, and does not know \"" + unknown + "\"; restart it"};
  };
  const auto lines = '\n' + answer.error().detail;
  if (lines.starts_with("\nunknown command \"")) return older(request.value("command", ""));
  for (const auto& [key, value] : request.items())
    if (lines.find('\n' + key + ": unknown key") != lines.npos) return older(key);
  return answer;
}

/// An answer wraps what a request has brought, so it may be deeper.
constexpr auto answer_depth_max = 2 * request_depth_max;

} // namespace

std::pair<fs::path, std::string> split_node_address(const fs::path& place) {
  const auto file = place.filename().string();
  const auto at = file.find('@');
  std::error_code ignored;
  if (at == file.npos || fs::is_socket(place, ignored)) return {place, {}};
  return {place.parent_path() / file.substr(0, at), file.substr(at + 1)};
}

bool is_not_up(const error& e, const fs::path& place) {
  return (e == errc::not_found || e == errc::unreachable) &&
         e.detail.starts_with(split_node_address(place).first.string());
}

error no_node_at(const fs::path& place) {
  return {errc::not_found, "no node answers at " + split_node_address(place).first.string() +
                               "; start one with `hanse node run`, or name its socket with --socket"};
}

expected<control_session> control_session::open(const fs::path& place, const stop_event* cancel) {
  HANSE_TRY(auto socket, connect_local(split_node_address(place).first));
  return control_session{place, std::move(socket), cancel};
}

control_session::control_session(const fs::path& place, unique_fd socket, const stop_event* cancel)
    : channel_(std::move(socket), message_reader{answer_depth_max}, cancel), node_(split_node_address(place).second) {}

control_result control_session::ask(const nlohmann::json& request, std::chrono::milliseconds timeout, int file,
                                    const progress_watch& on_progress) {
  auto result = exchange(request, timeout, file, on_progress);
  while (result && result->contains("continue_after")) { // a long list comes in pages
    auto rest = request;
    rest["after"] = std::move((*result)["continue_after"]);
    result->erase("continue_after");
    HANSE_TRY(auto page, exchange(rest, timeout, file, on_progress));
    for (auto& [key, value] : page.items())
      if (auto& list = (*result)[key]; list.is_array() && value.is_array())
        list.insert(list.end(), value.begin(), value.end());
      else
        list = std::move(value);
  }
  return with_age_explained(request, std::move(result));
}

control_result control_session::exchange(const nlohmann::json& request, std::chrono::milliseconds timeout, int file,
                                         const progress_watch& on_progress) {
  const auto deadline = steady_now() + timeout;
  if (!node_.empty() && file != -1)
    return error{errc::bad_value, "content needs the node's own control socket; log in to its machine"};
  if (!has_chosen_encoding_) HANSE_CHECK(ask_for_frames(deadline, timeout));
  if (node_.empty()) return round_trip(request, deadline, timeout, file, on_progress);
  const auto timeout_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(timeout.count() * 9 / 10, 1, ttl_max_ms));
  return round_trip(request_message(remote_request{node_, request, timeout_ms}), deadline, timeout, file, on_progress);
}

expected<unit> control_session::ask_for_frames(steady_time deadline, std::chrono::milliseconds timeout) {
  const nlohmann::json request{{"command", frames_command}};
  HANSE_CHECK(with_age_explained(request, round_trip(request, deadline, timeout, -1, {})));
  channel_.use_frames();
  has_chosen_encoding_ = true;
  return ok();
}

control_result control_session::round_trip(const nlohmann::json& request, steady_time deadline,
                                           std::chrono::milliseconds timeout, int file,
                                           const progress_watch& on_progress) {
  // A node with too many clients answers before it reads the request. Then the write fails, but the answer is there.
  const auto written = channel_.write(request, deadline, file);
  if (!written && written.error() != errc::link_closed) return written.error();
  while (true) {
    auto reply = channel_.read(deadline);
    if (!reply && reply.error() == errc::link_closed)
      return error{errc::link_closed, "the node closed the control socket before it answered"};
    if (!reply && reply.error() == errc::timed_out)
      return error{errc::timed_out, "the node did not answer within " + std::to_string(timeout.count()) + " ms"};
    if (!reply) return reply.error();
    if (auto result = take_result(reply->message)) return *std::move(result);
    if (!on_progress) continue;
    on_progress(reply->message);
    deadline = steady_now() + timeout;
  }
}

control_result ask_node(const fs::path& socket, const nlohmann::json& request, std::chrono::milliseconds timeout,
                        const stop_event* cancel, int file, const progress_watch& on_progress) {
  HANSE_TRY(auto session, control_session::open(socket, cancel));
  return session.ask(request, timeout, file, on_progress);
}

fs::path default_node_directory() {
  if (auto xdg = environment("XDG_CONFIG_HOME"); !xdg.empty()) return fs::path{xdg} / "hanse";
  auto home = environment("HOME");
  return fs::path{home.empty() ? "/" : home} / ".config" / "hanse";
}

fs::path choose_socket(const std::string& given) {
  if (!given.empty()) return given;
  if (auto named = environment("HANSE_SOCKET"); !named.empty()) return named;
  return default_node_directory() / "data" / "control.sock";
}

} // namespace hanse::app
